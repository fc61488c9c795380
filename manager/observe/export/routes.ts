import { X509Certificate } from 'node:crypto';
import type { ExportView } from '#proto/api/observing.ts';
import type { BodyOf } from '#proto/api/routes.ts';
import { implement } from '#proto/api/routes.ts';
import { objectField, textField, textListField, textMapField } from '#proto/api/specs/fields.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { Route } from '#proto/http/router.ts';
import { emptyReply, json } from '#proto/http/types.ts';
import { ConditionKind, conditionsOf } from '#proto/types/conditions.ts';
import type { Node } from '#proto/types/objects.ts';
import type { ExportSettings } from '#proto/types/settings/export.ts';
import { EXPORT_SIGNALS } from '#proto/types/settings/export.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { bodyOf } from '../../access/login/bodies.ts';
import type { Handlers } from '../../api/handlers.ts';
import type { ClusterApiModules } from '../../api/manager.ts';

const exportBody = objectField<ExportRequest, BodyOf<'POST /shoal/export'>>({
  url: ['Url', textField],
  headers: ['Headers', textMapField],
  authority: ['Authority', textField],
  signals: ['Signals', textListField],
});

/** Returns the routes of the export by OTLP. */
export function exportRoutes(
  { reads, writes }: Handlers,
  { clock }: Pick<ClusterApiModules, 'clock'>,
): Route[] {
  return [
    implement(
      'GET /shoal/export',
      reads(({ cluster, nodes }) => json(exportView(requireExport(cluster?.export), nodes.all()))),
    ),
    implement(
      'POST /shoal/export',
      writes(async ({ control }, request) => {
        const body = await bodyOf(request, exportBody);
        await control.cluster.changeExport((stored) => {
          const settings = checkedSettings(body, stored, clock.wallMs());
          request.note({ object: settings.url });
          return settings;
        });
        return emptyReply();
      }),
    ),
    implement(
      'DELETE /shoal/export',
      writes(async ({ control }) => {
        await control.cluster.changeExport((stored) => void requireExport(stored));
        return emptyReply();
      }),
    ),
  ];
}

function requireExport(settings: ExportSettings | undefined): ExportSettings {
  if (settings === undefined)
    throw new ShoalError('NOT_FOUND', 'the export is off: "shoal export set URL" turns it on');
  return settings;
}

function exportView(settings: ExportSettings, nodes: Iterable<Node>): ExportView {
  const { url, headers, authority, logsSinceMs, sendsMetrics } = settings;
  const failures = [...nodes].flatMap((node) => {
    const reason = failureOf(node);
    return reason === undefined ? [] : { Node: node.description?.hostname || node.id, Reason: reason };
  });
  return {
    Url: url,
    Signals: [
      ...(logsSinceMs === undefined ? [] : ['logs' as const]),
      ...(sendsMetrics ? ['metrics' as const] : []),
    ],
    HeaderNames: Object.keys(headers).sort(),
    HasAuthority: authority !== undefined,
    Failures: failures.sort((a, b) => a.Node.localeCompare(b.Node)),
  };
}

function failureOf(node: Node): string | undefined {
  if (node.status.state === 'down') return 'it is down';
  return conditionsOf(node).find(({ kind }) => kind === ConditionKind.ExportFailing)?.message;
}

interface ExportRequest {
  readonly url?: string;
  readonly headers?: LabelMap;
  readonly authority?: string;
  /** By default all. */
  readonly signals?: readonly string[];
}

/** Every node gets the settings at the start of each session. */
const SETTINGS_BYTES_MAX = 32 * 1024;
/** RFC 9110, sections 5.1 and 5.5. */
const HEADER_NAME = /^[\w!#$%&'*+.^`|~-]+$/;
const HEADER_VALUE = /^[\t -~]+$/;
const OWN_HEADERS = /^(connection|content-(encoding|length|type)|expect|transfer-encoding|upgrade)$/i;

/**
 * Returns the settings to store. Logs continue where they were if they stay on, so a corrected address loses no line. Throws
 * INVALID_ARGUMENT with a message that contains no secret.
 */
function checkedSettings(
  request: ExportRequest,
  stored: ExportSettings | undefined,
  nowMs: number,
): ExportSettings {
  const { headers = {}, authority, signals = EXPORT_SIGNALS } = request;
  if (Buffer.byteLength(JSON.stringify(request)) > SETTINGS_BYTES_MAX)
    throw invalid(
      `the address, the headers and the certificate may have ${SETTINGS_BYTES_MAX} bytes together`,
    );
  const url = checkedUrl(request.url ?? '');
  checkSignals(signals);
  for (const [name, value] of Object.entries(headers)) checkHeader(name, value);
  if (authority !== undefined) checkAuthority(authority, url);
  return {
    ...{ url, headers, sendsMetrics: signals.includes('metrics') },
    ...(authority !== undefined && { authority }),
    ...(signals.includes('logs') && { logsSinceMs: stored?.logsSinceMs ?? Math.floor(nowMs) }),
  };
}

function checkedUrl(text: string): string {
  const url = URL.parse(text);
  if (url?.protocol !== 'http:' && url?.protocol !== 'https:')
    throw invalid('invalid address: expected a URL such as https://collector.example.com:4318');
  if (url.username || url.password || url.search || url.hash)
    throw invalid(
      'invalid address: it may have no user, password, query or fragment; put secrets in a header',
    );
  const base = `${url.origin}${url.pathname}`.replace(/\/$/, '');
  const [suffix] = /\/v1\/(logs|metrics)$/.exec(base) ?? [];
  if (suffix !== undefined) throw invalid(`invalid address: leave out ${suffix}, because nodes append it`);
  return base;
}

function checkSignals(signals: readonly string[]): void {
  if (signals.length === 0 || !new Set(signals).isSubsetOf(new Set(EXPORT_SIGNALS)))
    throw invalid(`invalid signals ${JSON.stringify(signals)}: expected logs, metrics or both`);
}

function checkHeader(name: string, value: string): void {
  if (!HEADER_NAME.test(name))
    throw invalid('invalid name of a header: expected letters, digits and hyphens, as in Authorization');
  if (OWN_HEADERS.test(name)) throw invalid(`invalid header ${name}: leave it out, because nodes set it`);
  if (!HEADER_VALUE.test(value))
    throw invalid(`invalid header ${name}: expected a value of printable ASCII characters in one line`);
}

function checkAuthority(pem: string, url: string): void {
  if (!url.startsWith('https:'))
    throw invalid('a root certificate needs an address that begins with https://');
  try {
    new X509Certificate(pem);
  } catch {
    throw invalid('invalid root certificate: expected a certificate in PEM');
  }
}
