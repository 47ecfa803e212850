# Broken on purpose: the records are in the memory backend.
services:
  kinto:
    environment: {KINTO_STORAGE_BACKEND: kinto.core.storage.memory}
