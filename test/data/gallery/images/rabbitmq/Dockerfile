FROM rabbitmq-packages
ENV PATH=/usr/lib/rabbitmq/bin:/usr/local/bin:/usr/bin HOME=/var/lib/rabbitmq LANG=C.UTF-8 RABBITMQ_LOGS=-
# Erlang's schedulers would otherwise spin while they wait.
ENV RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="+S 1 +sbwt none +sbwtdcpu none +sbwtdio none"
VOLUME /var/lib/rabbitmq
EXPOSE 5672
COPY --chmod=755 common.sh rabbitmq/entrypoint /usr/local/bin/
ENTRYPOINT ["entrypoint"]
CMD ["rabbitmq-server"]
ARG VERSION
ENV VERSION=$VERSION
