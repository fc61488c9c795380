import type { BuildCases } from '../build-case.ts';

/** Builds that run commands, and the forms that lines of a Dockerfile may have. */
export const COMMANDS: BuildCases = {
  'run forms': {
    dockerfile: String.raw`FROM busybox
RUN echo 'shell  form' "$HOME" > /shell
RUN ["/bin/sh", "-c", "echo \"exec form\" > /exec"]
RUN ["/bin/touch", "/a b", "/ü"]
RUN echo one && \
    # a comment between
    echo two > /two

RUN   echo   blanks   > /blanks  
run echo "lower \"case\" \\ \t" > /lower
`,
  },
  'run changes files': {
    dockerfile: `FROM busybox
RUN mkdir -p /d/e && echo 1 > /d/1 && echo 2 > /d/e/2 && chmod 4750 /d/1 && chown web:other /d/1
RUN rm -r /d/e && ln -s 1 /d/symbolic && ln /d/1 /d/hard
RUN rm /d/symbolic && mkdir /d/symbolic && touch -d '2001-02-03 04:05:06' /d/old
RUN chmod 700 /d
RUN true
`,
  },
  heredocs: {
    dockerfile: String.raw`FROM busybox
ARG NAME=world
RUN <<EOF
echo "hello $NAME" > /script
cat /script
EOF
RUN cat <<FIRST > /first && cat <<"SECOND" > /second
expanded $NAME
FIRST
not expanded $NAME
SECOND
RUN <<-TABS
	echo tabs > /tabs
	TABS
COPY <<EOF <<"RAW" /copied/
Hello $NAME \$NAME "quoted" '$NAME' a\nb \\ \
continued ${'$'}{NAME:-x}
EOF
Hello $NAME
RAW
COPY --chmod=640 --chown=web <<-end.txt /renamed.txt
	one
		two
end.txt
ADD <<EOF /added
EOF
`,
  },
  'heredoc with an interpreter': {
    dockerfile: `FROM busybox
RUN <<EOF
#!/bin/cat
text
EOF
RUN cat <<EOF | sed s/a/b/ > /piped
banana
EOF
`,
  },
  'mount bind': {
    dockerfile: `FROM busybox AS other
RUN mkdir /made && echo other > /made/file
FROM busybox
RUN --mount=type=bind,target=/context cat /context/file > /one
RUN --mount=from=other,source=/made,target=/made --mount=source=folder,target=folder,rw cat /made/file folder/in > /two && touch /folder/new
`,
    files: { file: 'context\n', 'folder/in': 'in\n' },
  },
  'mount cache and tmpfs': {
    dockerfile: `FROM busybox
RUN --mount=type=cache,target=/var/cache/x,id=recorded,uid=101,gid=102,mode=0750,sharing=locked stat -c '%a %u %g' /var/cache/x > /modes
RUN --mount=type=tmpfs,target=/scratch,size=65536 echo lost > /scratch/file
`,
  },
  'mount secret': {
    dockerfile: `FROM busybox
RUN --mount=type=secret,id=key cat /run/secrets/key > /one && stat -c '%a %u' /run/secrets/key >> /one
RUN --mount=type=secret,id=key,target=/etc/key,mode=0440,uid=101,gid=102,required=true stat -c '%a %u %g' /etc/key > /two
RUN --mount=type=secret,id=none ls /run/secrets/none || echo none > /three
RUN --mount=type=ssh echo "agent: $SSH_AUTH_SOCK" > /four
`,
    secrets: { key: 'open sesame\n' },
  },
  'mount an empty secret': {
    dockerfile: `FROM busybox
RUN --mount=type=secret,id=key,required stat -c %s /run/secrets/key > /size
`,
    secrets: { key: '' },
  },
  'cache mounts with an owner or a mode': {
    dockerfile: `FROM busybox AS seed
RUN mkdir /s && touch /s/seeded
FROM busybox
RUN --mount=type=cache,from=seed,target=/a,uid=0 --mount=type=cache,from=seed,target=/b,mode=755 ls /a /b > /unseeded
RUN --mount=type=cache,target=/c touch /c/plain
RUN --mount=type=cache,target=/c,gid=0 ls /c > /apart && touch /c/owned
RUN --mount=type=cache,target=/c,uid=0,mode=0755 ls /c > /together
RUN --mount=type=cache,from=seed,source=/s,target=/d,uid=7 stat -c %u /d > /of-source && touch /d/new
RUN --mount=type=cache,from=seed,source=/s,target=/d ls /d >> /of-source
`,
  },
  'run network': {
    dockerfile: `FROM busybox
RUN --network=none echo none > /network
RUN --network=default echo default >> /network
`,
  },
  'escape directive': {
    dockerfile: [
      '# escape=`',
      '',
      'FROM busybox',
      'RUN echo one `',
      '  two > /words',
      'ENV DIR=C:\\dir A=`$B',
      'COPY file `',
      '     /here/',
      '',
    ].join('\n'),
    files: { file: 'x' },
  },
  'comments and blank lines': {
    dockerfile: `# comment at the start
  # indented comment

   FROM busybox
ENV A=1 \\
  # comment between

  B=2 \\
# at the margin
  C="3 # not a comment"
RUN echo "# text" \\

  > /text
# last line
CMD echo end \\`,
  },
  'windows lines': { dockerfile: 'FROM busybox\r\nENV A=1 \\\r\n  B=2\r\nRUN echo a > /a\r\n' },
};
