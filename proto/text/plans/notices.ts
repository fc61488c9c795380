import type { NoticeLevel, StackPlanView } from '../../api/stacks.ts';
import { formatProblem, type StackWarning } from '../deployment-problems.ts';

/* Converts warnings to and from the fields of replies and of `--json`. */

type NoticeFields = Pick<StackPlanView, 'Warnings' | 'Notices'>;

const LEVELS: readonly NoticeLevel[] = ['broken', 'warning', 'note', 'detail'];

/** Returns the fields of a reply: each text once in `Warnings`, and in `Notices` the levels other than `warning`. */
export function noticeFields(warnings: readonly StackWarning[]): NoticeFields {
  const levels = new Map(warnings.map((each) => [formatProblem(each), each.Level]));
  const Notices = [...levels].flatMap(([Text, Level]) => (Level === 'warning' ? [] : { Level, Text }));
  return { Warnings: [...levels.keys()], ...(Notices.length > 0 && { Notices }) };
}

/** Returns the warnings of a reply. A level that only a later release knows becomes `warning`. */
export function noticesOf({ Warnings = [], Notices = [] }: NoticeFields): StackWarning[] {
  const levels = new Map(
    Notices.filter(({ Level }) => LEVELS.includes(Level)).map(({ Text, Level }) => [Text, Level]),
  );
  return Warnings.map((Message) => ({ Level: levels.get(Message) ?? 'warning', Message }));
}
