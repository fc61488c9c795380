FROM postgres-packages
ENV PATH=/usr/lib/postgresql/15/bin:/usr/local/bin:/usr/bin PGDATA=/var/lib/postgresql/data
RUN install -d -o postgres /run/postgresql $PGDATA
VOLUME /var/lib/postgresql/data
EXPOSE 5432
STOPSIGNAL SIGINT
COPY --chmod=755 common.sh postgres/entrypoint /usr/local/bin/
ENTRYPOINT ["entrypoint"]
CMD ["postgres"]
ARG VERSION
ENV VERSION=$VERSION
