import type { BuildCases } from '../build-case.ts';

/** Builds that change the configuration of the image. */
export const SETTINGS: BuildCases = {
  'arg scopes': {
    dockerfile: `ARG BASE=busybox
ARG VERSION=1.2
FROM \${BASE}
ARG VERSION
ARG OWN=own UNSET
ARG GIVEN=default
ENV SEEN="$VERSION-$OWN-$GIVEN-\${UNSET:-none}-$BASE"
RUN echo "$VERSION $OWN $GIVEN" > /args
FROM busybox AS later
ARG OWN
LABEL own="$OWN"
COPY --from=0 /args /args
`,
    buildArgs: { GIVEN: 'given' },
  },
  'arg without a value, or declared twice': {
    dockerfile: `FROM busybox
ARG B=2 A=1
ARG UNSET
ARG A=3
RUN echo "$A$B" > /args
`,
  },
  'arg of a platform': {
    dockerfile: `FROM --platform=$BUILDPLATFORM busybox AS build
ARG TARGETOS
ARG BUILDOS TARGETVARIANT
RUN echo "$TARGETOS/$BUILDOS/$TARGETVARIANT/\${TARGETPLATFORM:-undeclared}" > /platform
FROM --platform=$TARGETPLATFORM busybox
COPY --from=build /platform /
`,
  },
  'arg hidden by env': {
    dockerfile: `FROM busybox
ARG NAME=argument
ENV NAME=environment
RUN echo $NAME > /name
ARG NAME=again
LABEL name=$NAME
`,
  },
  'arg of a proxy': {
    dockerfile: `FROM busybox
RUN echo "$no_proxy" > /proxy
ARG no_proxy
RUN echo "$no_proxy" >> /proxy
`,
    buildArgs: { no_proxy: 'localhost' },
  },
  'variables with modifiers': {
    dockerfile: String.raw`FROM busybox
ENV A=one B="two words" C=three\ words D='$A' E=$A$B
ENV OLD form with  blanks
ENV F=${'$'}{A:-x} G=${'$'}{NONE:-x} H=${'$'}{A:+y} I=${'$'}{NONE:+y} J=\$A K="\"$A\"" L=${'$'}{EMPTY-unset}
ENV A=changed M=$A
ENV N=${'$'}{A#ch} O=${'$'}{A%ed} P=${'$'}{A/an/AN}
`,
  },
  labels: {
    dockerfile: String.raw`FROM busybox
LABEL a=1 "b c"="two words" d='single $x' e="line \
continued"
LABEL a=2
LABEL old form
MAINTAINER Some One <one@example.com>
`,
    labels: { given: 'by option', a: '3' },
  },
  'expose ranges': {
    dockerfile: `FROM busybox
ARG PORT=9000
EXPOSE 80 443/tcp 53/udp
EXPOSE 8000-8003 7000-7001/udp
EXPOSE $PORT
EXPOSE 80/TCP 132/sctp
`,
  },
  'entrypoint resets cmd': {
    dockerfile: `FROM busybox AS base
CMD ["base"]
FROM base AS reset
ENTRYPOINT ["/bin/echo", "a b"]
FROM base
CMD echo kept "$HOME"
ENTRYPOINT exec /bin/echo
`,
  },
  'entrypoint after the cmd of a base': {
    dockerfile: `FROM busybox
ENTRYPOINT ["/bin/echo", "a b"]
`,
  },
  'entrypoint and cmd removed': {
    dockerfile: `FROM busybox AS base
ENTRYPOINT ["/bin/echo"]
CMD ["x"]
FROM base
ENTRYPOINT []
CMD []
`,
  },
  'healthcheck with every option': {
    dockerfile: `FROM busybox
HEALTHCHECK --interval=1m30s --timeout=500ms --start-period=2s --start-interval=3s --retries=4 CMD echo "well" || exit 1
`,
  },
  'healthcheck forms': {
    dockerfile: `FROM busybox
HEALTHCHECK CMD ["/bin/true", "a b"]
HEALTHCHECK NONE
`,
  },
  shell: {
    dockerfile: `FROM busybox
SHELL ["/bin/sh", "-e", "-c"]
RUN echo $- > /flags
CMD echo command
ENTRYPOINT echo entry
HEALTHCHECK CMD echo well
`,
  },
  'signal, user and volumes': {
    dockerfile: `FROM busybox
ARG SIGNAL=SIGUSR1
STOPSIGNAL $SIGNAL
USER web:other
RUN id > /tmp/id
USER 1000
RUN id -u > /tmp/number
VOLUME /data /$SIGNAL
VOLUME ["/json", "/with blank"]
USER root
RUN mkdir /data && echo kept > /data/file
`,
  },
  workdir: {
    dockerfile: `FROM busybox
ARG PART=relative
WORKDIR /a/b
WORKDIR $PART/
RUN pwd > place
WORKDIR ../up
USER web
WORKDIR /of/web
WORKDIR /tmp
USER 1000
WORKDIR /of/number
`,
  },
  onbuild: {
    dockerfile: `FROM busybox AS base
ONBUILD ARG WHAT=trigger
ONBUILD RUN echo "$WHAT" > /triggered
ONBUILD COPY file /copied
ONBUILD ENV FROM_TRIGGER=1
LABEL of=base
FROM base
RUN cat /triggered
ONBUILD LABEL next="a  b"
`,
    files: { file: 'content\n' },
  },
  'base alone': { dockerfile: 'FROM busybox\n' },
  'settings on scratch': {
    dockerfile: `FROM scratch
ENV A=1
WORKDIR /
WORKDIR /b
CMD ["/nothing"]
`,
  },
  'target stage': {
    dockerfile: `FROM busybox AS First
RUN echo first > /stage
FROM first AS second
RUN echo second >> /stage
FROM busybox
RUN false
`,
    target: 'second',
  },
};
