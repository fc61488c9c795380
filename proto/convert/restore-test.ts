import type * as wire from '../gen/shoal.ts';
import type { RestoreTest, TestResult, TestRun, TestStage } from '../types/volumes/restore-test.ts';
import { TEST_STAGES } from '../types/volumes/restore-test.ts';
import { rowConverter } from './common.ts';
import { flag, list, messageConverter, optional, since, text, uint64, word } from './shape.ts';

const COPY = { release: '0.7.0', what: 'a restore beside its stack' } as const;
const COMMON = { id: text, momentAtMs: optional(uint64), volumes: list(text), warnings: list(text) };

const run = messageConverter<TestRun, wire.RestoreTestRun>('run of a restore test', {
  ...COMMON,
  copy: text,
  mounted: list(text),
  stage: word<TestStage>('stage of a restore test', TEST_STAGES),
  sinceMs: uint64,
  timeoutMs: uint64,
  checks: list(messageConverter('check', { command: text, service: text })),
  isConfined: optional(flag),
  isKept: optional(since(COPY, flag)),
  untilMs: optional(since(COPY, uint64)),
});

const result = messageConverter<TestResult, wire.RestoreTestResult>('result of a restore test', {
  ...COMMON,
  endedAtMs: uint64,
  tookMs: uint64,
  hasCheck: flag,
  error: optional(text),
  logLines: list(text),
});

export const restoreTest = rowConverter<RestoreTest, wire.RestoreTest>('restore test', {
  id: text,
  schedule: optional(messageConverter('schedule', { rules: list(text), sinceMs: uint64 })),
  run: optional(run),
  last: optional(result),
  lastSuccess: optional(result),
  lastCopy: optional(since(COPY, result)),
});
