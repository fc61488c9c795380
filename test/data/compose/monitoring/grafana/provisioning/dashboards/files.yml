apiVersion: 1
providers:
  - {name: files, type: file}
