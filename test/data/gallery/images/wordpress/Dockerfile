FROM wordpress-packages
RUN ln -s /var/lib/wordpress/wp-content /var/www/wp-content
COPY wordpress/site.conf /etc/apache2/sites-available/000-default.conf
COPY wordpress/config-default.php /etc/wordpress/
EXPOSE 80
STOPSIGNAL SIGWINCH
COPY --chmod=755 wordpress/entrypoint /usr/local/bin/
ENTRYPOINT ["entrypoint"]
CMD ["apache2", "-DFOREGROUND"]
ARG VERSION
ENV VERSION=$VERSION
