import { invalid } from '#proto/base/errors.ts';
import type { CacheRecord } from './records.ts';

type RecordTest = (record: CacheRecord) => boolean;

const TEXTS: Readonly<Record<string, (record: CacheRecord) => string>> = {
  id: ({ id }) => id,
  type: ({ kind }) => kind,
  description: ({ description }) => description,
  parent: ({ parents }) => parents[0] ?? '',
  parents: ({ parents }) => parents.join(';'),
};

const FLAGS: Readonly<Record<string, RecordTest>> = {
  inuse: ({ inUse }) => inUse,
  shared: ({ shared }) => shared,
  private: ({ shared }) => !shared,
  mutable: ({ kind }) => kind !== 'regular',
  immutable: ({ kind }) => kind === 'regular',
};

/**
 * Parses filters of the build cache as BuildKit's clients write them: `type==regular,id~=ab`. A record matches if it meets
 * all conditions of at least one filter. INVALID_ARGUMENT for an invalid condition.
 */
export function recordTest(filters: readonly string[]): RecordTest {
  const given = filters.filter((filter) => filter !== '').map((filter) => filter.split(',').map(condition));
  return (record) => given.length === 0 || given.some((tests) => tests.every((test) => test(record)));
}

function condition(text: string): RecordTest {
  const [, name = '', operator = '', quoted = ''] = /^(\w+)(?:(==?|!=|~=)(.*))?$/.exec(text) ?? [];
  const value = /^".*"$/.test(quoted) ? quoted.slice(1, -1) : quoted;
  const flag = FLAGS[name];
  if (flag && (operator === '' || /^(1|true)$/i.test(value))) return flag;
  if (flag && /^(0|false)$/i.test(value)) return (record) => !flag(record);
  const read = TEXTS[name];
  if (!read || operator === '')
    throw invalid(
      `invalid build cache filter ${JSON.stringify(text)}: expected ${[...Object.keys(TEXTS), ...Object.keys(FLAGS)].join(', ')}`,
    );
  if (operator === '!=') return (record) => read(record) !== value;
  return (record) => (operator === '~=' ? read(record).includes(value) : read(record) === value);
}
