import type { IdentityView, LoginView } from '#proto/api/access.ts';
import { fingerprintOf, newCode, sessionDigest } from '#proto/api/login-codes.ts';
import { DAY_MS } from '#proto/base/duration.ts';
import { keyDigest } from '#proto/rpc/certificates.ts';
import type { AccessPort } from '#proto/types/access/login.ts';
import { parseClientKey, signClient } from './authority.ts';
import { portAddressesOf } from './port-status.ts';
import type { LoginModules } from './rows.ts';

interface NewLogin {
  readonly port: AccessPort;
  readonly id: string;
  readonly expiresAtMs: number;
}

/** The program that logs in. It decides the form of the credential, whatever the proof was. */
export interface LoginClient<Given> {
  readonly kind: 'certificate' | 'session';
  readonly project?: string | undefined;
  readonly address?: string | undefined;
  readonly lifetimeMsMax: number;
  /** Returns what the store keeps, and what the client gets. */
  equip(login: NewLogin, modules: LoginModules): Promise<{ readonly secret: string; readonly given: Given }>;
}

export interface ClientKey {
  /** PEM. */
  readonly publicKey: string;
  readonly project?: string | undefined;
}

export type Certified = Omit<LoginView, keyof IdentityView>;

/** Returns the client that gets a certificate for its key. */
export function keyHolder({ publicKey: pem, project }: ClientKey, address?: string): LoginClient<Certified> {
  return {
    kind: 'certificate',
    project,
    address,
    lifetimeMsMax: Number.POSITIVE_INFINITY,
    async equip({ port, id, expiresAtMs }, modules) {
      const publicKey = parseClientKey(pem);
      const given = {
        Certificate: await signClient(port, { name: id, publicKey, expiresAtMs }, modules),
        Authority: port.root,
        HasPublicCertificate: port.source !== 'authority',
        Managers: portAddressesOf(modules.store.view()),
      };
      return { secret: keyDigest(publicKey), given };
    },
  };
}

/** The two halves of a session; see proto/http/session.ts. */
export interface SessionSecrets {
  readonly cookie: string;
  readonly key: string;
}

const KEY_BYTES = 32;

export const BROWSER: LoginClient<SessionSecrets> = {
  kind: 'session',
  lifetimeMsMax: 7 * DAY_MS,
  equip({ port, id }, { random }) {
    const cookie = newCode({ kind: 'session', id, fingerprint: fingerprintOf(port.root) }, random);
    const key = Buffer.from(random.bytes(KEY_BYTES)).toString('hex');
    return Promise.resolve({ secret: sessionDigest(cookie, key), given: { cookie, key } });
  },
};
