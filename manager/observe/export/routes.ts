import type { BodyOf } from '#proto/api/routes.ts';
import { implement } from '#proto/api/routes.ts';
import { objectField, textField, textListField, textMapField } from '#proto/api/specs/fields.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Route } from '#proto/http/router.ts';
import { emptyReply, json } from '#proto/http/types.ts';
import type { ExportSettings } from '#proto/types/settings/export.ts';
import { bodyOf } from '../../access/login/bodies.ts';
import type { Handlers } from '../../api/handlers.ts';
import type { ClusterApiModules } from '../../api/manager.ts';
import { checkedSettings, type ExportRequest } from './settings.ts';
import { exportView } from './view.ts';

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
