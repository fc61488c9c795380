import { generateKeyPairSync } from 'node:crypto';
import { callerOf } from '#manager/access/login/callers.ts';
import type { CodeView, LoginView } from '#proto/api/access.ts';
import { ADMINISTRATOR, anonymousAt } from '#proto/http/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { Role } from '#proto/types/access/rights.ts';
import { type Answer, ApiLab } from '../../api/lab.ts';

export const PASSWORD = 'correct horse battery';
export const PUBLIC_KEY = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  .publicKey.export({ type: 'spki', format: 'pem' })
  .toString();

/** One manager whose port for users is on. Paths are below /shoal/access. */
export class LoginLab implements AsyncDisposable {
  readonly api: ApiLab;

  private constructor(api: ApiLab) {
    this.api = api;
  }

  static async open(): Promise<LoginLab> {
    const lab = new LoginLab(await ApiLab.open());
    await lab.must('POST', '/port/enable', {});
    return lab;
  }

  call(method: string, path: string, body?: object, caller = ADMINISTRATOR): Promise<Answer> {
    this.api.caller = caller;
    return this.api.call(method, `/shoal/access${path}`, body);
  }

  /** Returns the body of a reply; throws if the request fails. */
  async must<T = CodeView>(...args: Parameters<LoginLab['call']>): Promise<T> {
    const { status, body } = await this.call(...args);
    if (status >= 400) throw new Error(`${args[0]} ${args[1]}: ${status} ${JSON.stringify(body)}`);
    return body as T;
  }

  logIn(proof: object): Promise<Answer> {
    return this.call('POST', '/login', { PublicKey: PUBLIC_KEY, ...proof }, anonymousAt('192.0.2.1'));
  }

  /** Logs in, and returns the caller of the new certificate. */
  async callerBy(proof: object): Promise<Caller> {
    const { body } = await this.logIn(proof);
    const caller = this.current((body as LoginView).Credential);
    if (caller === undefined) throw new Error(`no login: ${JSON.stringify(body)}`);
    return caller;
  }

  /** Creates a user with a role in the default project, and logs in. */
  async user(name: string, role: Role, password?: string): Promise<Caller> {
    const { Code } = await this.must('POST', '/users', { Name: name, ...inDefault(role) });
    return await this.callerBy({ Invitation: Code, Password: password });
  }

  /** Returns the caller that a stored credential stands for now. */
  current(credential: string): Caller | undefined {
    const row = this.api.view.credentials.get(credential);
    return row && callerOf(this.api.view, row, '192.0.2.1');
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.api[Symbol.asyncDispose]();
  }
}

export function inDefault(role: Role): object {
  return { Grants: [{ Project: 'default', Role: role }] };
}
