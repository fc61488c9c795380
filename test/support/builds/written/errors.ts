import type { BuildCases } from '../build-case.ts';

const FILES = { one: '1', two: '2' };

/** Dockerfiles that fail: their syntax is wrong, or an instruction is impossible. */
export const ERRORS: BuildCases = {
  empty: { dockerfile: '' },
  'comments only': { dockerfile: '# nothing\n' },
  'no FROM': { dockerfile: 'RUN true\n' },
  'unknown instruction': { dockerfile: 'FROM busybox\nRUNN true\n' },
  'FROM with two arguments': { dockerfile: 'FROM busybox base\n' },
  'stage name with a number at the start': { dockerfile: 'FROM busybox AS 1st\n' },
  'blank base': { dockerfile: 'ARG NONE\nFROM $NONE\n' },
  'ENV without a value': { dockerfile: 'FROM busybox\nENV NAME\n' },
  'ENV with a word without =': { dockerfile: 'FROM busybox\nENV A=1 B\n' },
  'COPY without a destination': { dockerfile: 'FROM busybox\nCOPY one\n', files: FILES },
  'COPY of a missing file': { dockerfile: 'FROM busybox\nCOPY missing /x\n', files: FILES },
  'COPY with an unknown flag': { dockerfile: 'FROM busybox\nCOPY --user=me one /x\n', files: FILES },
  'COPY from a missing path of a stage': {
    dockerfile: 'FROM busybox AS a\nRUN true\nFROM busybox\nCOPY --from=a /missing /x\n',
  },
  'RUN that fails': { dockerfile: 'FROM busybox\nRUN echo before && \\\n  exit 3\n' },
  'RUN with a mount of an unknown type': {
    dockerfile: 'FROM busybox\nRUN --mount=type=other,target=/x true\n',
  },
  'RUN of a missing program': { dockerfile: 'FROM busybox\nRUN ["/missing"]\n' },
  'RUN with an unknown network': { dockerfile: 'FROM busybox\nRUN --network=other true\n' },
  'RUN without a required secret': {
    dockerfile: 'FROM busybox\nRUN --mount=type=secret,id=key,required=true true\n',
  },
  'unknown target': { dockerfile: 'FROM busybox\n', target: 'none' },
  'VOLUME with an open quote': { dockerfile: 'FROM busybox\nVOLUME /a "/b c"\n' },
  'COPY of a link to nowhere': {
    dockerfile: 'FROM busybox\nCOPY link /x\n',
    files: { link: { link: '/nowhere' } },
  },
  'EXPOSE of a word': { dockerfile: 'FROM busybox\nEXPOSE web\n' },
  'SHELL not in JSON form': { dockerfile: 'FROM busybox\nSHELL /bin/sh -c\n' },
  'HEALTHCHECK of an unknown type': { dockerfile: 'FROM busybox\nHEALTHCHECK TRY true\n' },
  'HEALTHCHECK with a wrong interval': { dockerfile: 'FROM busybox\nHEALTHCHECK --interval=soon CMD true\n' },
  'STOPSIGNAL that does not exist': { dockerfile: 'FROM busybox\nSTOPSIGNAL SIGNONE\n' },
  'ONBUILD of ONBUILD': { dockerfile: 'FROM busybox\nONBUILD ONBUILD RUN true\n' },
  'heredoc without an end': { dockerfile: 'FROM busybox\nRUN <<EOF\ntrue\n' },
  'required variable': { dockerfile: `FROM busybox\nENV A=\${NONE:?is needed}\n` },
  'JSON with a number': { dockerfile: 'FROM busybox\nCMD ["a", 1]\n' },
  'VOLUME with an empty path': { dockerfile: 'FROM busybox\nVOLUME [""]\n' },
  'COPY from the same stage': { dockerfile: 'FROM busybox\nCOPY --from=0 /x /x\n' },
};
