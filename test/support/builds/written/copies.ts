import type { BuildCases, CaseFiles } from '../build-case.ts';

const PACKED: CaseFiles = {
  packed: { folder: 0o711 },
  'packed/file': { content: 'packed\n', mode: 0o604, owner: [7, 8] },
};

const TREE = {
  'one.txt': '1\n',
  'two.txt': { content: '2\n', mode: 0o600 },
  'run.sh': { content: '#!/bin/sh\n', mode: 0o755 },
  'folder/in.txt': 'in\n',
  'folder/deep/er.log': 'deeper\n',
  'folder/closed': { folder: 0o700 },
  'folder/to-one': { link: '../one.txt' },
  'folder/dangling': { link: '/nowhere' },
  'with blank': 'blank\n',
} as const;

const { 'folder/dangling': _dangling, ...WITHOUT_DANGLING } = TREE;

/** Builds that copy files. */
export const COPIES: BuildCases = {
  'copy files and folders': {
    dockerfile: `FROM busybox
COPY one.txt /as-file
COPY one.txt two.txt /in/
COPY folder /folder
COPY folder/ folder/deep /merged/
WORKDIR /work
COPY one.txt .
COPY one.txt ./sub/name
COPY ["with blank", "/json path/"]
`,
    files: TREE,
  },
  'add a repository with a mode': {
    dockerfile: `FROM busybox
RUN mkdir /existing && mkdir -m 2775 /shared && chgrp other /shared
ARG REPO=http://127.0.0.1:8081/repo.git#main:sub
ADD --chmod=770 --chown=7:8 $REPO /parent/new
ADD --chmod=770 $REPO /with-slash/
ADD --chmod=770 $REPO /existing
ADD $REPO /shared/new
`,
  },
  'copy the whole context': {
    dockerfile: `FROM busybox
COPY . /all/
COPY / /root-of-context
`,
    files: TREE,
  },
  'copy with wildcards': {
    dockerfile: `FROM busybox
COPY *.txt /star/
COPY ?ne.txt /question/
COPY [o-r]*.txt /class/
COPY folder/*/*.log /logs/
COPY none* one.txt /some/
`,
    files: WITHOUT_DANGLING,
  },
  'copy with links in the context': {
    dockerfile: `FROM busybox
COPY folder/to-one /followed
COPY folder/to-one one.txt /kept/
COPY to-folder/in.txt /through
`,
    files: { ...TREE, 'to-folder': { link: 'folder' } },
  },
  'copy folders by pattern and link': {
    dockerfile: `FROM busybox
COPY f*r /pattern/
COPY to-folder /linked
COPY folder/closed /closed
COPY --chmod=0700 folder /mode
COPY none* /nothing/
COPY folder/ one.txt /last/
`,
    files: {
      'folder/in.txt': 'in\n',
      'folder/closed': { folder: 0o700 },
      'to-folder': { link: 'folder' },
      'one.txt': '1\n',
    },
  },
  'copy to a path without a slash': {
    dockerfile: `FROM busybox
COPY one.txt two.txt /new
COPY one.txt two.txt /tmp
`,
    files: TREE,
  },
  'copy with an unknown owner': {
    dockerfile: `FROM busybox
COPY --chown=none one.txt /user
COPY --chown=web:none one.txt /group
`,
    files: TREE,
  },
  'copy with owners and modes': {
    dockerfile: `FROM busybox
ARG WHO=web
COPY --chown=web one.txt /a/web
COPY --chown=web:other folder /b
COPY --chown=11:12 run.sh /c/
COPY --chown=$WHO --chmod=0640 one.txt folder /d/
COPY --chmod=755 two.txt /e
USER web
COPY one.txt /f/
`,
    files: TREE,
  },
  'copy onto existing files': {
    dockerfile: `FROM busybox
RUN mkdir -m 700 /have /have/deep /other && echo old > /have/in.txt && chown web /have /have/deep && ln -s /other /link
COPY folder /have
COPY one.txt /link/through
COPY folder/deep /link
COPY one.txt /tmp
COPY folder /tmp/new/
`,
    files: TREE,
  },
  'copy --link': {
    dockerfile: `FROM busybox
RUN mkdir -p -m 700 /have && chown web /have
COPY --link one.txt /have/
COPY --link --chown=3:4 folder /linked/
WORKDIR /work
COPY --link one.txt name
`,
    files: TREE,
  },
  'copy from stages and images': {
    dockerfile: `FROM busybox AS made
RUN mkdir /out && echo made > /out/file && chown web /out/file && chmod 600 /out/file && ln -s file /out/link && ln /out/file /out/hard && touch -d '2001-02-03 04:05:06' /out/file /out
FROM made AS unused
RUN false
FROM scratch
COPY --from=made /out /out
COPY --from=0 /out/file /out/link /files/
COPY --from=busybox /etc/passwd /passwd
COPY --from=made --chown=1:2 /out/ /owned/
`,
  },
  'add archives': {
    dockerfile: `FROM busybox
ADD a.tar /plain/
ADD b.tar.gz /compressed
ADD --chmod=600 one.txt /added
ADD a.tar one.txt /both/
COPY a.tar /copied/
`,
    files: {
      'a.tar': { archive: PACKED },
      'b.tar.gz': { archive: PACKED, compression: 'gzip' },
      'one.txt': '1\n',
    },
  },
  'add --link': {
    dockerfile: `FROM scratch
ADD --link a.tar /x/
ADD --link one.txt /one
`,
    files: { 'a.tar': { archive: PACKED }, 'one.txt': '1\n' },
  },
  'copy with variables': {
    dockerfile: `FROM busybox
ARG FILE=one DIR=/to
ENV REST=txt
COPY \${FILE}.$REST $DIR/$FILE/
ADD "$FILE.txt" '/single$DIR'
`,
    files: TREE,
  },
};

/** Builds whose client leaves files out of the context. */
export const IGNORED: BuildCases = {
  dockerignore: {
    dockerfile: `FROM busybox
COPY . /all/
`,
    files: {
      ...TREE,
      '.dockerignore': `# comment
*.txt
!one.txt
folder/deep
**/*.log
/run.sh
folder/../with blank
`,
    },
  },
  'ignore file of the dockerfile': {
    dockerfile: `FROM busybox
COPY . /all/
`,
    files: {
      ...TREE,
      '.dockerignore': 'one.txt\n',
      'Dockerfile.dockerignore': 'two.txt\nfolder\n!folder/deep\n',
    },
  },
};
