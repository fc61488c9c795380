import test from 'ava';
import {
  spareBytesOf,
  withInstructionLimits,
} from '#agent/core/containers/instructions/instruction-limits.ts';

const MIB = 1024 ** 2;

function spareMib(total: number, available: number, instructions = 0): number {
  return spareBytesOf({ totalBytes: total * MIB, availableBytes: available * MIB }, instructions * MIB) / MIB;
}

test('instruction limits: the reserve is a tenth of the node, from 64 MiB to 1 GiB', (t) => {
  t.deepEqual([spareMib(500, 400), spareMib(2_000, 1_000), spareMib(64_000, 11_024)], [336, 800, 10_000]);
});

test('instruction limits: on a node that is nearly full, instructions get half of what is left', (t) => {
  t.deepEqual([spareMib(2_000, 300), spareMib(2_000, 100), spareMib(2_000, 0)], [150, 50, 6]);
});

test('instruction limits: the memory of other instructions does not lower the limit', (t) => {
  t.is(spareMib(2_000, 300, 700), spareMib(2_000, 1_000));
});

test('instruction limits: the limits of the request win, and the score stays', (t) => {
  t.deepEqual(withInstructionLimits({}, 5, 0), {
    OomScoreAdj: 1_000,
    CpuShares: 128,
    Memory: 5,
    MemorySwap: 5,
  });
  const requested = { Memory: 9, CpuShares: 512 };
  t.deepEqual(withInstructionLimits(requested, 5, 0), { OomScoreAdj: 1_000, ...requested });
});

test('instruction limits: an instruction may use half of the free swap', (t) => {
  t.like(withInstructionLimits({}, 300 * MIB, 2_000 * MIB), { Memory: 300 * MIB, MemorySwap: 1_300 * MIB });
});
