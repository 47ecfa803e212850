# Broken on purpose: the repositories are in a tmpfs.
services:
  gitea:
    tmpfs: [/data/repositories]
