FROM debian:13-slim
RUN apt-get update && apt-get install -y --no-install-recommends patroni python3-etcd postgresql-17 etcd-server busybox
RUN install -d -o postgres -g postgres -m 700 /data
COPY patroni.yaml /etc/patroni.yaml
USER postgres
