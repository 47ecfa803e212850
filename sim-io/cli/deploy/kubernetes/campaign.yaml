# A campaign as an indexed Job (Kubernetes 1.29 or later). Set the image, `args`, and the number of shards in three places.
# The Job fails if a shard does not pass. When it has ended, merge.yaml combines the results.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: campaign
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 1Gi
---
apiVersion: batch/v1
kind: Job
metadata:
  name: campaign
spec:
  completionMode: Indexed
  completions: 20
  parallelism: 20
  backoffLimitPerIndex: 2
  podFailurePolicy:
    rules:
      # The pod that replaces an evicted one runs its remaining seeds.
      - action: Ignore
        onPodConditions: [{type: DisruptionTarget, status: "True"}]
      # A failure was found. Another attempt would find the same.
      - action: FailIndex
        onExitCodes: {operator: In, values: [1]}
      # The arguments cannot be used.
      - action: FailJob
        onExitCodes: {operator: In, values: [2]}
  template:
    spec:
      restartPolicy: Never
      # After SIGTERM, a shard writes the result of its finished seeds.
      terminationGracePeriodSeconds: 120
      # The seccomp profile RuntimeDefault forbids personality(ADDR_NO_RANDOMIZE), without which a seed of real servers may not
      # repeat. If the log warns of that, use a profile that allows the call, or:
      # securityContext: {seccompProfile: {type: Unconfined}}
      containers:
        - name: campaign
          # It has the program, the files that the program reads, and a shell.
          image: registry.example/cluster-test:1
          # The program, and the arguments of `campaign`.
          args: [faultrun, -f, cluster.yaml, --seeds, "100000"]
          env:
            - {name: SIM_SHARDS, value: "20"}
            # Use a new folder for each campaign, here and in merge.yaml.
            - {name: FOLDER, value: /results/run-1}
            - {name: CORPUS, value: /results/failures}
          command:
            - sh
            - -ec
            - |
              own=$FOLDER/index-$JOB_COMPLETION_INDEX
              mkdir -p "$own/corpus"
              [ -f "$own/result.json" ] || [ ! -d "$CORPUS" ] || cp -R "$CORPUS/." "$own/corpus"
              exec "$0" campaign "$@" --shard auto --corpus "$own/corpus" \
                --resume-from "$own/result.json" --json "$own/result.json"
          resources:
            requests: {cpu: "2", memory: 2Gi}
            # The number of threads follows this limit.
            limits: {cpu: "2"}
          volumeMounts:
            - {name: results, mountPath: /results}
      volumes:
        - name: results
          persistentVolumeClaim: {claimName: campaign}
