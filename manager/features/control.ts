import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import { Mutex } from '#proto/base/mutex.ts';
import type { Random } from '#proto/base/random.ts';
import { httpSender, type SendHttp } from '#proto/http/outgoing/send.ts';
import type { IdentitySource } from '#proto/rpc/types.ts';
import type { AccessControl } from '../access/api/manager.ts';
import { Logins } from '../access/login/logins.ts';
import type { Oidc } from '../access/oidc/oidc.ts';
import { Projects } from '../access/projects/projects.ts';
import { Attachments } from '../control/attachments.ts';
import { ClusterSettings } from '../control/cluster.ts';
import type { Control } from '../control/control.ts';
import { DeploymentNumbering } from '../control/deployment-numbering.ts';
import type { ImageResolver } from '../control/image-pin.ts';
import { Networks } from '../control/networks.ts';
import { Nodes, type NodesModules } from '../control/nodes.ts';
import { Rollouts } from '../control/rollouts.ts';
import { SecretsAndConfigs } from '../control/secrets-and-configs.ts';
import { Services, type ServicesModules, type ServicesOpts } from '../control/services.ts';
import type { DeploymentControl } from '../deployments/api/manager.ts';
import { checkDeployment } from '../deployments/control/check-caller.ts';
import { Deployments } from '../deployments/control/deployments.ts';
import { BuiltImages } from '../deployments/history/built-images.ts';
import { Releases } from '../deployments/history/releases.ts';
import { StackRollbacks } from '../deployments/history/rollbacks.ts';
import { Certificates } from '../ingress/certificates/control.ts';
import { DnsSettings } from '../ingress/dns/control.ts';
import { providerOf } from '../ingress/dns/login.ts';
import { Lifecycle } from '../lifecycle/control.ts';
import { AlertSettings } from '../observe/alerts/settings.ts';
import { admitted, guardedStore } from '../projects/guard.ts';
import { RestoreTests } from '../restore-tests/control.ts';
import type { Store } from '../store/view.ts';
import { Volumes } from '../volumes/control.ts';

export interface ControlModules {
  readonly store: Pick<Store, 'view' | 'update' | 'draft' | 'subscribe'>;
  readonly consensus: NodesModules['consensus'];
  readonly membership: NodesModules['membership'];
  readonly images: ImageResolver;
  /** This manager's identity, with which it authenticates to external CAs. */
  readonly identity: Pick<IdentitySource, 'current'>;
  readonly clock: Clock;
  /** Without it, providers of single sign-on are reached without a proxy. */
  readonly sendHttp?: SendHttp;
  readonly random: Random;
  readonly log: Log;
}

/** Maximum number of changes queued for the mutex. Each waits until all earlier ones are written. */
const CHANGES_WAITING_MAX = 1_000;

/** All changes that a user can make to a cluster. */
export interface WholeControl extends Control, AccessControl, DeploymentControl {
  readonly volumes: Volumes;
  readonly lifecycle: Lifecycle;
  readonly restoreTests: RestoreTests;
  readonly certificates: Certificates;
  readonly dns: DnsSettings;
  readonly alerts: AlertSettings;
}

export function openControl(opts: ServicesOpts, modules: ControlModules): WholeControl {
  // Held while an object is checked against other objects and written. A transaction's expectations cover only the objects
  // they name, so they miss a conflicting object created meanwhile. A local mutex suffices: only the leader writes.
  const mutex = new Mutex({ callsMax: CHANGES_WAITING_MAX });
  const shared = {
    ...modules,
    mutex,
    log: modules.log.child('control'),
    numbering: new DeploymentNumbering(modules),
  };
  // Taken while `mutex` is held, never the other way round.
  const guarded = new Mutex({ callsMax: CHANGES_WAITING_MAX });
  const { store, clock, sendHttp = httpSender({}, clock) } = modules;
  const logins = new Logins(modules);
  const control: WholeControl = {
    ...controlOfObjects(opts, shared),
    builtImages: new BuiltImages(shared),
    releases: new Releases(shared),
    volumes: new Volumes(shared),
    attachments: new Attachments(shared),
    nodes: new Nodes(shared),
    cluster: new ClusterSettings(shared),
    logins,
    oidc: oidcOnDemand(modules, logins),
    projects: new Projects({ store, mutex: guarded }),
    alerts: new AlertSettings(modules),
    dns: new DnsSettings({ ...shared, providerOf: (view) => providerOf(view, { clock, sendHttp }) }),
    checkDeployment: () => [],
    for(requester) {
      const own = guardedStore(store, requester, guarded);
      return {
        ...control,
        ...controlOfObjects(opts, {
          ...shared,
          store: own,
          numbering: shared.numbering.through(own),
          checkCaller: (changes) => void admitted(store, requester.caller, changes),
        }),
        volumes: control.volumes.through(own),
        checkDeployment: (prepared) => checkDeployment(store, requester.caller, prepared, clock.wallMs()),
      };
    },
  };
  return control;
}

function oidcOnDemand(modules: ControlModules, logins: Logins): AccessControl['oidc'] {
  let oidc: Promise<Oidc> | undefined;
  return () => {
    oidc ??= import('../access/oidc/oidc.ts').then(({ openOidc }) =>
      openOidc({ ...modules, logins }, modules.sendHttp ?? httpSender({}, modules.clock)),
    );
    return oidc;
  };
}

/** Returns the parts that change the objects of projects, and keep no state. */
function controlOfObjects(opts: ServicesOpts, modules: ControlModules & ServicesModules) {
  const rollouts = new Rollouts(modules);
  return {
    services: new Services(opts, modules),
    rollouts,
    lifecycle: new Lifecycle(modules),
    stackRollbacks: new StackRollbacks(modules),
    deployments: new Deployments(opts, modules),
    restoreTests: new RestoreTests(modules),
    networks: new Networks(modules),
    secrets: new SecretsAndConfigs('secret', modules),
    configs: new SecretsAndConfigs('config', modules),
    certificates: new Certificates(modules),
  };
}
