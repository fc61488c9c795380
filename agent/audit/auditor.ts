import type { Clock } from '#proto/base/clock.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import { isAnonymous } from '#proto/http/access.ts';
import type { AuditCopies, AuditEntry, AuditedRequest, AuditSource } from '#proto/http/audit.ts';
import type { Reply } from '#proto/http/types.ts';
import type { AuditFacts, AuditQuery, AuditRecord } from '#proto/types/access/audit.ts';
import { actionName, isRecorded, objectInQuery, onlyReads } from './actions.ts';
import type { AuditLog, SeriesName } from './audit-log.ts';

export interface AuditorModules {
  readonly records: Pick<AuditLog, 'add' | 'read' | 'copiesFor'>;
  /** Returns the name and project of an object as this node knows them now. `kind` is the first word of an action. */
  readonly describe: (kind: string, ref: string) => AuditFacts | undefined;
  /** Resolves when this node knows all acknowledged changes, or has given up. */
  readonly catchUp: () => Promise<void>;
  readonly clock: Pick<Clock, 'wallMs'>;
}

/** A request with what is known of it so far. */
interface Known extends AuditedRequest {
  readonly action: string;
  readonly facts: AuditFacts;
}

type Outcome = Pick<AuditRecord, 'Time' | 'Result' | 'Status'>;

const REFUSED_STATUSES = [401, 403, 429];
const TEXT_CHARS_MAX = 200;
/** The codes of credentials, join tokens and unlock keys, which users paste where a name belongs. */
const CODES = /(shoal_(?:token|invitation|session|link)_|SWM(?:TKN|KEY)-)\S+/g;
const URL_PASSWORD = /:\/\/[^/@]*@/g;

/** Turns the requests that this node receives into audit records. */
export class Auditor implements AuditSource, AsyncDisposable {
  readonly #modules: AuditorModules;
  /** Records that wait for the name of a new object. */
  readonly #waiting = new Set<Promise<void>>();

  constructor(modules: AuditorModules) {
    this.#modules = modules;
  }

  begin(request: AuditedRequest): AuditEntry {
    const { route, query, caller } = request;
    const isWanted = route !== undefined && isRecorded(route, query);
    const action = route === undefined ? 'unknown' : actionName(route);
    const given = request.ref || objectInQuery(action, query);
    const describe = (object: string): AuditFacts => ({
      object,
      ...(!isAnonymous(caller) && this.#describe(action, object)),
    });
    // Before the request, which may remove the object.
    const before = isWanted ? describe(given) : undefined;
    const noted: AuditFacts = {};
    return {
      note: (facts) => void Object.assign(noted, facts),
      recordCall: (object, status) =>
        this.#add(
          { ...request, action, facts: describe(object) },
          this.#outcomeOf({ kind: 'empty', status }),
        ),
      end: (reply) => {
        if (isWanted || (reply.kind !== 'hijacked' && REFUSED_STATUSES.includes(reply.status)))
          this.#end({ ...request, action, facts: { ...(before ?? describe(given)), ...noted } }, reply);
      },
    };
  }

  async read(query: AuditQuery, signal: AbortSignal): Promise<readonly AuditRecord[]> {
    await Promise.all(this.#waiting);
    return this.#modules.records.read(query, signal);
  }

  copiesFor(clusterId: string): AuditCopies {
    return this.#modules.records.copiesFor(clusterId);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#waiting);
  }

  #end(known: Known, reply: Reply): void {
    const { route, action, facts } = known;
    const outcome = this.#outcomeOf(reply);
    const isOk = outcome.Result === 'ok';
    // The first steps of a single sign-on succeed for anyone, and give nothing.
    if (isOk && route?.action === 'login' && facts.credential === undefined) return;
    const mayCreate = isOk && /^\w+\.(create|deploy)$/.test(action) && facts.project === undefined;
    if (!mayCreate) return this.#add(known, outcome);
    const added: Promise<void> = this.#describeNew(action, known.ref || idIn(reply)).then((found) => {
      this.#add({ ...known, facts: { ...facts, ...found } }, outcome);
      this.#waiting.delete(added);
    });
    this.#waiting.add(added);
  }

  /** A follower learns of a new object after the leader's reply. The client does not wait for that. */
  async #describeNew(action: string, ref: string): Promise<AuditFacts | undefined> {
    const found = this.#describe(action, ref);
    if (found !== undefined || ref === '') return found;
    await this.#modules.catchUp();
    return this.#describe(action, ref);
  }

  #describe(action: string, ref: string): AuditFacts | undefined {
    const [kind = ''] = action.split('.');
    try {
      return ref === '' ? undefined : this.#modules.describe(kind, ref);
    } catch {
      // The object does not exist, or the prefix is ambiguous: the record shows what the caller has sent.
      return undefined;
    }
  }

  #outcomeOf(reply: Reply): Outcome {
    const Time = new Date(this.#modules.clock.wallMs()).toISOString();
    if (reply.kind === 'hijacked') return { Time, Result: 'ok' };
    const failure = REFUSED_STATUSES.includes(reply.status) ? 'refused' : 'failed';
    return { Time, Result: reply.status < 400 ? 'ok' : failure, Status: reply.status };
  }

  #add(known: Known, { Time, ...result }: Outcome): void {
    const { caller, facts, action } = known;
    this.#modules.records.add(seriesOf(known, result.Result), {
      Time,
      User: recordable(facts.user ?? caller.name),
      Credential: facts.credential ?? caller.credential,
      Address: caller.address,
      Action: action,
      Object: recordable(facts.object ?? ''),
      Project: recordable(facts.project ?? ''),
      ...(facts.roles !== undefined && { Roles: recordable(facts.roles) }),
      ...result,
    });
  }
}

function seriesOf({ caller, route }: AuditedRequest, result: AuditRecord['Result']): SeriesName {
  if (result !== 'ok') return isAnonymous(caller) ? 'anonymous' : 'failures';
  return route !== undefined && onlyReads(route) ? 'reads' : 'changes';
}

function recordable(text: string): string {
  const masked = text.replace(CODES, '$1***').replace(URL_PASSWORD, '://***@');
  return masked.length > TEXT_CHARS_MAX ? `${masked.slice(0, TEXT_CHARS_MAX)}...` : masked;
}

/** Returns the id in the reply to a creation. The leader's reply reaches a follower as bytes. */
function idIn(reply: Reply): string {
  const forwarded = reply.kind === 'bytes' ? maybeParseJson(new TextDecoder().decode(reply.body)) : undefined;
  const body = reply.kind === 'json' ? reply.body : forwarded;
  const id = isJsonObject(body) ? (body['ID'] ?? body['Id']) : undefined;
  return typeof id === 'string' ? id : '';
}
