FROM scratch
COPY busybox /bin/busybox
RUN ["/bin/busybox", "--install", "-s", "/bin"]
COPY install program /stand-in/
RUN sh /stand-in/install
ENV PATH=/bin
ENTRYPOINT ["/bin/docker-entrypoint.sh"]
ARG IMAGE
ARG PORTS
RUN echo "$IMAGE" > /stand-in/www/index.html && echo "$PORTS" > /stand-in/ports
