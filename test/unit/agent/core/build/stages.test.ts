import test from 'ava';
import { planInstructions } from '#agent/core/build/run-stages.ts';
import { readDockerfile } from '#proto/dockerfile/instruction-parser.ts';
import { areFilesNeededAfter, neededStages } from '#proto/dockerfile/needed.ts';
import type { BuildStyle } from '#proto/dockerfile/style.ts';

const DOCKERFILE = readDockerfile(`ARG BASE=tools
FROM busybox AS tools
RUN make tools
FROM busybox AS unused
RUN false
FROM $BASE AS app
ENV A=1
RUN make app
FROM scratch
COPY --from=app /app /
COPY --from=0 /tool /
CMD ["/app"]
`);
const ARGS = new Map([['BASE', 'tools']]);

function planned(style: BuildStyle): string[] {
  const stages = style === 'classic' ? [0, 1, 2, 3] : neededStages(DOCKERFILE, ARGS);
  return [...planInstructions(DOCKERFILE, stages, style, ARGS).values()].map(
    ({ stage = '', number, total, text, inputs }) =>
      `[${stage} ${number}/${total}] ${text} < ${inputs.join(' ')}`,
  );
}

test('needed stages: the target, what it starts from and what it copies from', (t) => {
  t.deepEqual(neededStages(DOCKERFILE, ARGS), [0, 2, 3]);
  t.deepEqual(neededStages(readDockerfile('FROM a AS b\nFROM c'), new Map()), [1]);
});

test('files of an instruction: needed unless only settings of the target follow', (t) => {
  t.true(areFilesNeededAfter(DOCKERFILE, 0, 0));
  t.true(areFilesNeededAfter(DOCKERFILE, 3, 0));
  t.false(areFilesNeededAfter(DOCKERFILE, 3, 1));
});

test('planned instructions: without unused stages and instructions that change no files', (t) => {
  t.deepEqual(planned('buildkit'), [
    '[tools 1/2] FROM busybox AS tools < ',
    '[tools 2/2] RUN make tools < 0',
    '[app 1/2] FROM $BASE AS app < 1',
    '[app 2/2] RUN make app < 2',
    '[stage-3 1/3] FROM scratch < 3 1',
    '[stage-3 2/3] COPY --from=app /app / < 4',
    '[stage-3 3/3] COPY --from=0 /tool / < 5',
  ]);
});

test('planned instructions of a classic build: all of them', (t) => {
  t.is(planned('classic').length, 12);
});
