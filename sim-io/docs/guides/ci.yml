# Tests of a simulated program, as a GitHub workflow. Copy it to .github/workflows/simulation.yml.
# `shop` is an example of your package whose `main` calls `sim_cli::run`. Without one, keep only the step "Tests".
name: simulation
on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "0 2 * * *"

permissions:
  contents: read

jobs:
  commit:
    if: github.event_name != 'schedule'
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - name: Past failures, and new seeds
        run: |
          cargo run --release --example shop -- campaign --seeds 1000 --corpus failures \
            --summary "$GITHUB_STEP_SUMMARY" --html report.html --junit junit.xml
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: reports
          path: |
            report.html
            junit.xml
      - name: Tests
        run: SIM_SHRINK=1 SIM_SUMMARY="$GITHUB_STEP_SUMMARY" cargo test

  night:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - name: New seeds for an hour
        run: |
          first=$(date +%Y%m%d)000000
          cargo run --release --example shop -- campaign --seeds "$first..$((first + 1000000))" --time 1h \
            --corpus failures --shrink --summary "$GITHUB_STEP_SUMMARY" --html report.html --junit junit.xml
      - uses: actions/upload-artifact@v7
        if: ${{ !cancelled() }}
        with:
          name: reports
          path: |
            report.html
            junit.xml
      # Commit the files of new failures: from then on, each commit is tested with them.
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: failures
          path: failures
