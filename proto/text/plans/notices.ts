import type { Notice, NoticeLevel, StackPlanView } from '../../api/stacks.ts';

type NoticeFields = Pick<StackPlanView, 'Warnings' | 'Notices'>;

const LEVELS: readonly NoticeLevel[] = ['broken', 'warning', 'note', 'detail'];

export function asWarning(Text: string): Notice {
  return { Level: 'warning', Text };
}

/** Returns the fields of a reply. `Warnings` has the texts of all levels, because clients of release 0.5.0 read nothing else. */
export function noticeFields(notices: readonly Notice[]): NoticeFields {
  const distinct = [...new Map(notices.map((notice) => [notice.Text, notice])).values()];
  const Notices = distinct.filter(({ Level }) => Level !== 'warning');
  return { Warnings: distinct.map(({ Text }) => Text), ...(Notices.length > 0 && { Notices }) };
}

/** Returns the messages of a reply. One without a known level, as from a leader of another release, is a warning. */
export function noticesOf({ Warnings = [], Notices = [] }: NoticeFields): Notice[] {
  const known = new Map(
    Notices.filter(({ Level }) => LEVELS.includes(Level)).map((each) => [each.Text, each]),
  );
  return Warnings.map((text) => known.get(text) ?? asWarning(text));
}
