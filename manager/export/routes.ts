import { ShoalError } from '#proto/base/errors.ts';
import { type Route, route } from '#proto/http/router.ts';
import { emptyReply, json } from '#proto/http/types.ts';
import type { ExportSettings } from '#proto/types/settings/export.ts';
import { bodyOf } from '../access/login/bodies.ts';
import { objectField, textField, textListField, textMapField } from '../api/convert/fields.ts';
import type { Handlers } from '../api/handlers.ts';
import type { ClusterApiModules } from '../api/manager.ts';
import { checkedSettings, type ExportRequest } from './settings.ts';
import { exportView } from './view.ts';

const exportBody = objectField<ExportRequest>({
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
    route(
      'GET /shoal/export',
      'administer',
      reads(({ cluster, nodes }) => json(exportView(requireExport(cluster?.export), nodes.all()))),
      'Returns the settings of the [export by OTLP](prometheus.md#export-by-otlp) without secrets, and the nodes on which it fails.',
    ),
    route(
      'POST /shoal/export',
      'administer',
      writes(async ({ control }, request) => {
        const body = await bodyOf(request, exportBody);
        await control.cluster.changeExport((stored) => {
          const settings = checkedSettings(body, stored, clock.wallMs());
          request.note({ object: settings.url });
          return settings;
        });
        return emptyReply();
      }),
      'Turns the export on, or replaces its settings: `Url`, and optionally `Headers`, `Authority` and `Signals`.',
    ),
    route(
      'DELETE /shoal/export',
      'administer',
      writes(async ({ control }) => {
        await control.cluster.changeExport((stored) => void requireExport(stored));
        return emptyReply();
      }),
      'Turns the export off.',
    ),
  ];
}

function requireExport(settings: ExportSettings | undefined): ExportSettings {
  if (settings === undefined)
    throw new ShoalError('NOT_FOUND', 'the export is off: "shoal export set URL" turns it on');
  return settings;
}
