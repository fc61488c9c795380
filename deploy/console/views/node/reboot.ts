import { h } from 'preact';
import { useStatus } from '../../client/live.ts';
import { Badge } from '../../parts/badge.ts';
import type { Content } from '../../parts/html.ts';

const STATES = {
  needed: { tone: 'warning', text: 'needs a reboot' },
  running: { tone: 'busy', text: 'rebooting' },
} as const;

export function RebootBadge({ id }: { readonly id: string }): Content {
  const reboot = useStatus()?.Nodes.find(({ ID }) => ID === id)?.Reboot;
  return reboot && h(Badge, STATES[reboot]);
}
