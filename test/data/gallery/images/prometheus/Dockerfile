FROM prometheus-packages
RUN install -d -o nobody /prometheus
USER nobody
VOLUME /prometheus
EXPOSE 9090
COPY --chmod=755 common.sh prometheus/entrypoint /usr/local/bin/
ENTRYPOINT ["entrypoint"]
CMD ["prometheus", "--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"]
ARG VERSION
ENV VERSION=$VERSION
