import type { CertificateIssuer, HostCertificate } from '#proto/types/ingress/certificate.ts';
import type { Stored } from '#proto/types/objects.ts';
import type { Update } from '../../store/changes.ts';
import { retryOutOfSequence } from '../../store/retry.ts';
import type { Store } from '../../store/view.ts';

/* Writes to the tables `certificate` and `issuer`. Each expects the row that it was derived from. */

export type RowStore = Pick<Store, 'view' | 'update'>;

/** New values of some fields; undefined removes a field. */
type Patch<Row> = { readonly [Field in Exclude<keyof Row, keyof Stored | 'id'>]?: Row[Field] | undefined };
export type CertificatePatch = Patch<HostCertificate>;
export type CheckedUpdate = Required<Omit<Update, 'author'>>;

/** Returns the update that changes a host's row, or creates it. */
export function certificateUpdate(
  host: string,
  row: HostCertificate | undefined,
  patch: CertificatePatch,
): CheckedUpdate {
  return {
    expects: [{ table: 'certificate', id: host, version: row?.version ?? 0 }],
    changes: [{ kind: 'putCertificate', certificate: patched({ ...row, id: host }, patch) }],
  };
}

/** Changes a host's row, unless it has been deleted or `change` returns undefined. */
export async function changeCertificate(
  store: RowStore,
  host: string,
  change: (row: HostCertificate) => CertificatePatch | undefined,
): Promise<void> {
  await retryOutOfSequence(async () => {
    const row = store.view().certificates.get(host);
    const patch = row && change(row);
    if (patch !== undefined) await store.update(certificateUpdate(host, row, patch));
  });
}

/** Returns an issuer's row. If there is none, stores the result of `make` first. */
export function ensureIssuer(
  store: RowStore,
  id: CertificateIssuer['id'],
  make: () => Promise<Omit<CertificateIssuer, keyof Stored | 'id'>>,
): Promise<CertificateIssuer> {
  return retryOutOfSequence(async () => {
    if (store.view().issuers.get(id) === undefined)
      await store.update({
        expects: [{ table: 'issuer', id, version: 0 }],
        changes: [{ kind: 'putIssuer', issuer: { id, ...(await make()) } }],
      });
    return store.view().issuers.get(id) as CertificateIssuer;
  });
}

/** Changes the row of the ACME account, unless there is none or `change` returns undefined. */
export async function changeAcmeIssuer(
  store: RowStore,
  change: (row: CertificateIssuer) => Patch<CertificateIssuer> | undefined,
): Promise<void> {
  await retryOutOfSequence(async () => {
    const row = store.view().issuers.get('acme');
    const patch = row && change(row);
    if (row === undefined || patch === undefined) return;
    await store.update({
      expects: [{ table: 'issuer', id: row.id, version: row.version }],
      changes: [{ kind: 'putIssuer', issuer: patched(row, patch) }],
    });
  });
}

const STORED_FIELDS: readonly string[] = ['version', 'createdAtMs', 'updatedAtMs'];

function patched<Row extends object>(row: Row, patch: object): Row {
  const fields = Object.entries<unknown>({ ...row, ...patch } as Record<string, unknown>);
  return Object.fromEntries(
    fields.filter(([name, value]) => value !== undefined && !STORED_FIELDS.includes(name)),
  ) as Row;
}
