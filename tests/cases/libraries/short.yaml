# Merge this into the cluster file of a library with costly operations.
x-faultrun:
  operations: 20
