ARG TAG=1
FROM django:${TAG}
RUN install -d -o nobody /data
WORKDIR /app
COPY shop shop
ENV DJANGO_SETTINGS_MODULE=shop.settings
USER nobody
