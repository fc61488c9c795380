import type { TableSupport } from '#agent/net/kernel/probe.ts';
import { remedyFor } from '#agent/net/plan/state/kernel-features.ts';
import type { Finding } from '../../cli/findings/finding.ts';

/** Returns the findings from a trial load of Shoal's nftables tables in an empty network namespace; none without a trial. */
export function checkTables(support: TableSupport | undefined): Finding[] {
  if (support === undefined) return [];
  const findings = support.missing.map((feature): Finding => {
    const { option, lost } = feature;
    const what = `the kernel lacks ${option}: ${lost ?? "Shoal's nftables tables need it"}`;
    return { level: lost === undefined ? 'error' : 'warning', what, advice: remedyFor(feature) };
  });
  if (support.error === undefined)
    return [...findings, { level: 'ok', what: "Shoal's nftables tables load" }];
  if (findings.some(({ level }) => level === 'error')) return findings;
  const what = `Shoal's nftables tables do not load: ${support.error}`;
  const advice = 'after an upgrade of the kernel, restart the machine, so that it finds its modules';
  return [...findings, { level: 'error', what, advice }];
}
