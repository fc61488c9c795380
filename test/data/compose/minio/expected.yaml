answers: {9000: minio, 9001: minio}
jobs: [createbuckets]
running:
  minio:
    - has /proc/1/cmdline :9001
