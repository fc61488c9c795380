# The content of the archive on busybox, in two images that share their only layer.
FROM scratch AS installed
COPY busybox /bin/busybox
COPY group passwd /etc/
COPY ca-certificates.crt /etc/ssl/certs/
COPY licenses /usr/share/doc/busybox
RUN ["/bin/busybox", "--install", "-s", "/bin"]
COPY archive /tmp/archive
RUN mkdir -p /usr/bin && /tmp/archive/install.sh && rm -r /tmp/archive

FROM scratch AS base
COPY --from=installed / /
ENV PATH=/usr/local/bin:/usr/bin:/bin

FROM base AS client
ENTRYPOINT ["shoal"]

FROM base AS daemon
VOLUME /var/lib/shoal
ENTRYPOINT ["shoald"]
