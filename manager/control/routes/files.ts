import { messageOf } from '#proto/base/errors.ts';
import { servedTextOf } from '#proto/types/ingress/files.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import {
  bypassKeyProblem,
  ERROR_STATUSES,
  errorConfigOf,
  errorPageProblem,
} from '#proto/types/ingress/pages.ts';
import { findNamedBy } from '#proto/types/ingress/references.ts';
import type { HttpRoute } from '#proto/types/ingress/route.ts';
import { parseUsers } from '#proto/types/ingress/users.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { SecretOrConfigSpec, ServiceSpec } from '#proto/types/specs.ts';
import { filesOfRoute, type RouteFile } from '../../orchestrator/routes/files.ts';
import type { SecretOrConfigKind } from '../../orchestrator/secret-versions.ts';
import type { StoreView } from '../../store/view.ts';
import { checkOwnCertificate } from '../certificates/own.ts';
import { type Files, filesAfter, type RouteChange } from './change.ts';

/** Checks the secrets and configs that routes name, as they are after a change. */
export class RouteFiles {
  readonly #view: StoreView;
  readonly #nowMs: number;
  readonly #after: Readonly<Record<SecretOrConfigKind, Files>>;

  constructor(view: StoreView, change: RouteChange) {
    this.#view = view;
    this.#nowMs = change.nowMs;
    this.#after = { secret: filesAfter(view, change, 'secret'), config: filesAfter(view, change, 'config') };
  }

  /** Returns why a route refuses all requests for lack of its users. */
  accessProblemOf(spec: ServiceSpec, route: HttpRoute): string | undefined {
    const files = filesOfRoute(route).filter(({ name }) => name === route.basicAuthSecret);
    return this.#missing(spec, files) ?? this.#usersProblem(spec, route);
  }

  /** Returns why a route cannot use its new or changed files. An expired certificate must not block other changes. */
  newProblemOf(spec: ServiceSpec, route: HttpRoute): string | undefined {
    const before = routesOf(this.#view.services.byName(spec.name)?.spec).find(
      ({ name }) => name === route.name,
    );
    const changes = (...keys: ('certificateSecret' | 'keySecret' | 'basicAuthSecret')[]): boolean =>
      keys.some(
        (key) =>
          before?.[key] !== route[key] ||
          findNamedBy(this.#view.secrets, spec, route[key])?.spec !== this.#secret(spec, route[key]),
      );
    const known = before === undefined ? [] : filesOfRoute(before);
    const added = filesOfRoute(route).filter((file) => !known.some((each) => sameValue(each, file)));
    const checksCertificate =
      changes('certificateSecret', 'keySecret') || !sameValue(before?.hosts, route.hosts);
    return (
      this.#missing(spec, added) ??
      (checksCertificate ? this.#certificateProblem(spec, route) : undefined) ??
      (changes('basicAuthSecret') ? this.#usersProblem(spec, route) : undefined) ??
      this.#bypassProblem(spec, route) ??
      this.#errorPagesProblem(spec, route)
    );
  }

  #bypassProblem(spec: ServiceSpec, { bypassSecret }: HttpRoute): string | undefined {
    const secret = this.#secret(spec, bypassSecret);
    const problem = secret && bypassKeyProblem(servedTextOf(secret.data));
    return problem && `secret ${secret.name} cannot be used to bypass maintenance: ${problem}`;
  }

  #errorPagesProblem(spec: ServiceSpec, route: HttpRoute): string | undefined {
    for (const status of ERROR_STATUSES) {
      const config = findNamedBy(this.#after.config, spec, errorConfigOf(route, status))?.spec;
      const problem = config && errorPageProblem(servedTextOf(config.data));
      if (problem) return `config ${config.name} cannot be an error page: ${problem}`;
    }
    return undefined;
  }

  #missing(spec: ServiceSpec, files: readonly RouteFile[]): string | undefined {
    const file = files.find(({ kind, name }) => findNamedBy(this.#after[kind], spec, name) === undefined);
    return (
      file &&
      `label ${file.label}=${file.name}: ${file.kind} not found: create it with "docker ${file.kind} create ${file.name} FILE", or declare it under "${file.kind}s" in the stack's file`
    );
  }

  #certificateProblem(
    spec: ServiceSpec,
    { certificateSecret, keySecret, hosts }: HttpRoute,
  ): string | undefined {
    const [certificate, key] = [this.#secret(spec, certificateSecret), this.#secret(spec, keySecret)];
    try {
      if (certificate !== undefined) checkOwnCertificate({ certificate, key }, hosts, this.#nowMs);
      return undefined;
    } catch (error) {
      const advice =
        '. To renew certificate and key together, put both into one secret, or name two new ones in one update';
      const isRenewal = key !== undefined && this.#isReplaced(certificate) !== this.#isReplaced(key);
      return messageOf(error) + (isRenewal ? advice : '');
    }
  }

  #usersProblem(spec: ServiceSpec, { basicAuthSecret }: HttpRoute): string | undefined {
    const secret = this.#secret(spec, basicAuthSecret);
    const problem = secret && parseUsers(new TextDecoder().decode(secret.data)).problem;
    return (
      problem &&
      `secret ${secret.name} cannot be used for basic authentication: ${problem}. Write its lines with "htpasswd -nB USER"`
    );
  }

  #isReplaced(secret: SecretOrConfigSpec | undefined): boolean {
    return secret !== undefined && this.#view.secrets.byName(secret.name)?.spec !== secret;
  }

  #secret(spec: ServiceSpec, name: string | undefined): SecretOrConfigSpec | undefined {
    return findNamedBy(this.#after.secret, spec, name)?.spec;
  }
}
