import { foreignListener } from '#agent/core/linux/net/port-listener.ts';
import { isHaproxyProcess } from '#agent/core/linux/processes/haproxy.ts';
import { allPids } from '#agent/core/linux/processes/process.ts';
import { upgradeAdvice } from '#agent/ingress/plan/before-3/advice.ts';
import { ProgramChoice, requireUsable } from '#agent/ingress/program.ts';
import type { Transport } from '#proto/api/client.ts';
import { callApi } from '#proto/api/client.ts';
import { systemClock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import { findProgram } from '#proto/base/find-program.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import type { Finding } from '../../cli/findings/finding.ts';
import { haproxyPrograms } from '../../node/program-versions.ts';

const RUN_MS_MAX = 10_000;

/**
 * Returns what would keep this machine from serving HTTP routes. These are warnings, because a cluster may have no routes.
 * Other checks report a missing program, and a user other than root.
 */
export async function findIngressProblems(
  client: Transport,
  programs: readonly string[] = haproxyPrograms(),
): Promise<Finding[]> {
  if (process.getuid?.() !== 0 || programs.length === 0 || findProgram('setpriv') === undefined) return [];
  const ports = await ingressPorts(client);
  const program = await checkProgram(programs, ports);
  const taken = checkPorts(ports);
  return program.level === 'ok' && taken.length > 0 ? taken : [program, ...taken];
}

/** Only a manager knows the swarm's settings; other machines check the default ports. */
async function ingressPorts(client: Transport): Promise<number[]> {
  const swarm = await callApi(client, 'GET /swarm').catch(() => undefined);
  const { httpPort, httpsPort } = swarmSettingsOf({ labels: swarm?.Spec.Labels ?? {} });
  return [httpPort, httpsPort];
}

async function checkProgram(paths: readonly string[], ports: readonly number[]): Promise<Finding> {
  const signal = AbortSignal.timeout(RUN_MS_MAX);
  try {
    const choice = new ProgramChoice({ findPrograms: () => paths, clock: systemClock });
    const { path, version } = await requireUsable(await choice.choose(signal), signal);
    const what = `HAProxy ${version} (${path}) can serve routes on the ports ${ports.join(' and ')}`;
    const advice = upgradeAdvice(version);
    return { level: 'ok', what, ...(advice && { advice }) };
  } catch (error) {
    return { level: 'warning', what: 'this node cannot serve HTTP routes', advice: messageOf(error) };
  }
}

function checkPorts(ports: readonly number[]): Finding[] {
  const own = allPids().filter(isHaproxyProcess);
  return ports.flatMap((port): Finding[] => {
    const listener = foreignListener(port, own);
    if (listener === undefined) return [];
    const what = `${listener} listens on port ${port}: this node cannot serve HTTP routes`;
    const labels = 'shoal.ingress.nodes, or shoal.ingress.http-port and https-port';
    return [
      { level: 'warning', what, advice: `to use routes, stop it, or set the swarm's labels ${labels}` },
    ];
  });
}
