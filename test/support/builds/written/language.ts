import type { BuildCases } from '../build-case.ts';

function onBusybox(...lines: readonly string[]): BuildCases[string] {
  return { dockerfile: ['FROM busybox', ...lines, ''].join('\n'), files: { file: 'of the context\n' } };
}

/** Rare uses of stages, mounts, heredocs and users. */
export const LANGUAGE: BuildCases = {
  'nothing but FROM scratch': { dockerfile: 'FROM scratch\n' },
  'empty stage as a source': {
    dockerfile:
      'FROM scratch AS a\nFROM busybox\nRUN --mount=from=a,target=/m ls -A /m > /out\nCOPY --from=a / /x/\n',
  },
  'two mounts at one target': onBusybox('RUN --mount=target=/m --mount=type=tmpfs,target=/m ls -A /m > /out'),
  'file beside a mount point': onBusybox('RUN --mount=type=cache,target=/a/b/c echo x > /a/b/kept'),
  'mount at the root': onBusybox('RUN --mount=type=bind true'),
  'mount of a missing path': onBusybox('RUN --mount=source=none,target=/m true'),
  'mount over /etc/hosts': onBusybox('RUN --mount=source=file,target=/etc/hosts cat /etc/hosts > /out'),
  'HOME that is empty': onBusybox('ENV HOME=', 'RUN echo $HOME > /out'),
  'HOME without an account': onBusybox('RUN rm /etc/passwd', 'RUN echo $HOME > /out'),
  'RUN as an unknown user': onBusybox('USER unknown', 'RUN true'),
  'working directory that is missing': onBusybox(
    'USER web',
    'WORKDIR /tmp/a/b',
    'RUN rm -r /tmp/a',
    'RUN touch out',
  ),
  'mount of a path above the context': onBusybox('RUN --mount=source=../file,target=/m cat /m > /out'),
  'WORKDIR as written': onBusybox('WORKDIR /app/', 'WORKDIR $NONE', 'RUN pwd > out', 'WORKDIR /a/../b/'),
  'instructions without arguments': onBusybox('RUN', 'CMD', 'ENTRYPOINT'),
  'two heredocs of one name': onBusybox('COPY <<a <<a /d/', '1', 'a', '2', 'a'),
  'trigger with a heredoc': onBusybox('ONBUILD RUN <<EOF', 'echo a', 'EOF'),
};
