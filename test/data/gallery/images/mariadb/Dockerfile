FROM mariadb-packages
RUN install -d -o mysql /run/mysqld
COPY mariadb/my.cnf /etc/mysql/mariadb.conf.d/90-container.cnf
VOLUME /var/lib/mysql
EXPOSE 3306
COPY --chmod=755 common.sh mariadb/entrypoint /usr/local/bin/
ENTRYPOINT ["entrypoint"]
CMD ["mariadbd"]
ARG VERSION
ENV VERSION=$VERSION
