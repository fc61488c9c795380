FROM mongo-packages
RUN useradd --system --create-home mongodb && mkdir -p /data/db /data/configdb
ENV PATH=/opt/bin:/usr/local/bin:/usr/bin HOME=/tmp
VOLUME /data/db /data/configdb
EXPOSE 27017
COPY --chmod=755 common.sh mongo/entrypoint /usr/local/bin/
ENTRYPOINT ["entrypoint"]
CMD ["mongod"]
ARG VERSION
ENV VERSION=$VERSION
