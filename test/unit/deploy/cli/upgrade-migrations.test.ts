import test from 'ava';
import { migrationRisks } from '#deploy/cli/upgrade/migrations.ts';
import type { ServiceJson } from '#proto/api/docker.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { volumeView } from './volume/support.ts';

const OF_STACK = { [STACK_LABEL]: 'shop' };
const ContainerSpec = { Image: 'app' };

function service(Name: string, fields: object = {}): ServiceJson {
  const Spec = {
    Name,
    Labels: OF_STACK,
    Mode: { Replicated: { Replicas: 1 } },
    TaskTemplate: { ContainerSpec },
  };
  return {
    ID: Name,
    Version: { Index: 1 },
    CreatedAt: '',
    UpdatedAt: '',
    Endpoint: { Spec: {} },
    Spec: { ...Spec, ...fields },
  };
}

test('upgrade plan: names the services that may lose their restarts', (t) => {
  const services = [
    service('worker'),
    service('seed', { Labels: { ...OF_STACK, 'shoal.run-once': 'true' } }),
    service('web', { EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 80 }] } }),
    service('job', { Mode: { ReplicatedJob: {} } }),
    service('always', { TaskTemplate: { ContainerSpec, RestartPolicy: { Condition: 'any' } } }),
    service('alone', { Labels: {} }),
  ];
  t.regex(
    String(migrationRisks(services, []).map(({ what }) => what)),
    /^after their next [^:]*: worker, seed$/,
  );
});

test('upgrade plan: names the volumes that start empty without a label that says so', (t) => {
  const volumes = [
    volumeView({ Name: 'adopted', OnNodeLoss: 'empty' }),
    volumeView({ Name: 'cache', OnNodeLoss: 'empty', Settings: { 'shoal.volume.on-node-loss': 'empty' } }),
    volumeView({ Name: 'data', OnNodeLoss: 'wait' }),
  ];
  t.regex(
    String(migrationRisks([], volumes).map(({ what }) => what)),
    /^if their node is lost[^:]*: adopted$/,
  );
});

test('upgrade plan: names the services with built images or directories of their project', (t) => {
  const Labels = {};
  const using = (more: object) => ({
    Labels,
    TaskTemplate: { ContainerSpec: { ...ContainerSpec, ...more } },
  });
  const services = [
    service('pulled', { Labels }),
    service('built', using({ Image: 'shoal.internal/shop/web' })),
    service(
      'mounting',
      using({ Mounts: [{ Type: 'image', Source: 'shoal.internal/shop/files', Target: '/app' }] }),
    ),
  ];
  t.regex(String(migrationRisks(services, []).map(({ what }) => what)), /may restart .*: built, mounting$/);
});
