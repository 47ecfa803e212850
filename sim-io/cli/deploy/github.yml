# A nightly campaign on several runners, as a GitHub workflow. Copy it to .github/workflows/campaign.yml.
# Set `env`, the step "Build" and the list of shards. The job `merge` has the verdict.
name: campaign
on:
  workflow_dispatch:
  schedule:
    - cron: "0 2 * * *"

permissions:
  contents: read

env:
  # Further arguments of `campaign`, such as `-f cluster.yaml`. The time limit leaves a result before GitHub ends the job.
  ARGUMENTS: --time 5h --shrink
  SEEDS: 1000000
  CORPUS: failures

jobs:
  # All shards run one executable: `merge` refuses results of different ones.
  build:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - name: Build
        # Copy any program here that has the commands `campaign` and `merge`, such as faultrun.
        run: cargo build --release --example shop && cp target/release/examples/shop program
      - uses: actions/upload-artifact@v7
        with: {name: program, path: program, overwrite: true}

  shard:
    needs: build
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with: {name: program}
      # If the nodes run servers, install them here.
      - name: Campaign
        env:
          SHARD: ${{ matrix.shard }}
          SHARDS: ${{ strategy.job-total }}
        # Each run of the workflow has new seeds. A job that is run again has the same.
        run: |
          own=shards/shard-$SHARD first=$((GITHUB_RUN_NUMBER * SEEDS))
          mkdir -p "$own/corpus"
          [ ! -d "$CORPUS" ] || cp -R "$CORPUS/." "$own/corpus"
          chmod +x program
          ./program campaign $ARGUMENTS --seeds "$first..$((first + SEEDS))" --shard "$SHARD/$SHARDS" \
            --corpus "$own/corpus" --json "$own/result.json" --summary "$GITHUB_STEP_SUMMARY" ||
            [ -f "$own/result.json" ]
      - uses: actions/upload-artifact@v7
        with:
          name: shard-${{ matrix.shard }}
          path: shards
          overwrite: true

  merge:
    needs: [build, shard]
    if: ${{ !cancelled() && needs.build.result == 'success' }}
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with: {name: program}
      - uses: actions/download-artifact@v8
        with: {pattern: "shard-*", path: shards, merge-multiple: true}
      - name: Merge
        # An artifact has no empty folders.
        run: |
          for own in shards/*; do mkdir -p "$own/corpus"; done
          chmod +x program
          ./program merge shards/*/result.json shards/*/corpus --corpus "$CORPUS" --json result.json \
            --html report.html --junit junit.xml
      # Commit the files of new failures.
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: result
          path: |
            result.json
            report.html
            junit.xml
            ${{ env.CORPUS }}
          overwrite: true
