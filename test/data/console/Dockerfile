# test/support/console/sample-cluster.ts copies busybox into its copy of this folder.
FROM scratch
COPY busybox /bin/busybox
RUN ["/bin/busybox", "--install", "-s", "/bin"]
COPY app.sh /bin/app
ENV PATH=/bin
EXPOSE 80
ENTRYPOINT ["/bin/sh", "/bin/app"]
