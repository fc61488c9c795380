import type * as wire from '../gen/shoal.ts';
import type { ExportSettings } from '../types/settings/export.ts';
import { flag, messageConverter, optional, text, textMap, uint64 } from './shape.ts';

export const exportSettings = messageConverter<ExportSettings, wire.ExportSettings>('export settings', {
  url: text,
  headers: textMap,
  authority: optional(text),
  logsSinceMs: optional(uint64),
  sendsMetrics: flag,
});
