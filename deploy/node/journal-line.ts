/** Priorities of syslog(3) by the levels of pino. */
const PRIORITIES: Readonly<Record<number, number>> = { 10: 7, 20: 7, 30: 6, 40: 4, 50: 3, 60: 2 };
const INFO = 6;

/**
 * Returns a line of the daemon's log as systemd's journal shows it best: `<PRIORITY>message field=value`, without the
 * time, which the journal has itself (sd-daemon(3)). `line` is a JSON object with a line end.
 */
export function journalLine(line: string): string {
  const { level, time: _time, msg, ...fields } = JSON.parse(line) as Record<string, unknown>;
  const shown = Object.entries(fields).map(([name, value]) => ` ${name}=${formatFieldValue(value)}`);
  // Escape newlines: the journal would start a new entry at each.
  const text = `${String(msg ?? '')}${shown.join('')}`.replaceAll('\n', '\\n');
  return `<${PRIORITIES[Number(level)] ?? INFO}>${text}\n`;
}

function formatFieldValue(value: unknown): string {
  return typeof value === 'string' && /^[^\s"=]+$/.test(value) ? value : JSON.stringify(value);
}
