# The demonstration copies busybox, from Debian's package busybox-static, into its copy of this folder.
FROM scratch
COPY busybox /bin/busybox
RUN ["/bin/busybox", "--install", "-s", "/bin"]
COPY serve.sh /serve.sh
ARG VERSION
ENV VERSION=$VERSION PATH=/bin
WORKDIR /www
RUN echo "version $VERSION" > index.html
EXPOSE 80
CMD ["/bin/sh", "/serve.sh"]
