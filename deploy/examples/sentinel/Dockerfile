FROM debian:12-slim
RUN apt-get update && apt-get install -y --no-install-recommends redis-server redis-sentinel
RUN install -d -o redis -g redis -m 700 /data
COPY start-redis start-sentinel /usr/local/bin/
USER redis
