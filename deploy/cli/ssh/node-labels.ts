import { NODE_SETTINGS } from '#proto/types/settings/table.ts';
import { configuredTarget } from './ssh.ts';
import { parseSshTarget } from './target.ts';

/** Returns a node's labels with its address for SSH. A name of ssh_config means nothing to others, so they also get its host. */
export function withSshLabels(
  labels: Readonly<Record<string, string>>,
  address: string,
): Record<string, string> {
  const { sshAddress, publicAddress } = NODE_SETTINGS;
  const target = parseSshTarget(address);
  const { host } = configuredTarget(target);
  const isAlias = host !== target.host.toLowerCase();
  return { ...(isAlias && { [publicAddress.label]: host }), ...labels, [sshAddress.label]: address };
}
