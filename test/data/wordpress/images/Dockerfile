# Images that behave like the official ones, from Debian's packages.
FROM debian-wordpress AS mariadb
RUN rm -rf /var/lib/mysql/*
COPY --chmod=755 start-mariadb /usr/local/bin/
VOLUME /var/lib/mysql
CMD ["start-mariadb"]

FROM debian-wordpress AS wordpress
RUN ln -s /var/lib/wordpress/wp-content /var/www/wp-content
COPY site.conf /etc/apache2/sites-available/000-default.conf
COPY config-default.php /etc/wordpress/
COPY --chmod=755 start-wordpress /usr/local/bin/
EXPOSE 80
STOPSIGNAL SIGWINCH
CMD ["start-wordpress"]
