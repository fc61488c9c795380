import test from 'ava';
import { assignments } from '#proto/convert/assignments.ts';
import { containerAttachment } from '#proto/convert/attachment.ts';
import { certificateIssuer, hostCertificate } from '#proto/convert/certificate.ts';
import { cluster } from '#proto/convert/cluster.ts';
import { deployment } from '#proto/convert/deployment.ts';
import { network } from '#proto/convert/network.ts';
import { node } from '#proto/convert/node.ts';
import { secretOrConfig } from '#proto/convert/secret-or-config.ts';
import { revision, service } from '#proto/convert/service.ts';
import { task } from '#proto/convert/task.ts';
import { reportedVolume, volume } from '#proto/convert/volume.ts';
import { anyCertificate, anyIssuer } from '#test/support/arbitrary/certificates.ts';
import { anyAssignmentDiff } from '../../../support/arbitrary/assignments.ts';
import { anyDeployment } from '../../../support/arbitrary/deployments.ts';
import {
  anyAttachment,
  anyCluster,
  anyNetwork,
  anyNode,
  anyRevision,
  anySecretOrConfig,
  anyService,
  anyTask,
} from '../../../support/arbitrary/objects.ts';
import { assertRoundTrips } from '../../../support/arbitrary/round-trip.ts';
import { anyReportedVolume, anyVolume } from '../../../support/arbitrary/volumes.ts';

test('service: unchanged after encoding and decoding', async (t) => {
  await t.notThrowsAsync(assertRoundTrips('Service', service, anyService));
});

test('revision: unchanged after encoding and decoding', async (t) => {
  await t.notThrowsAsync(assertRoundTrips('Revision', revision, anyRevision));
});

test('task: unchanged after encoding and decoding', async (t) => {
  await t.notThrowsAsync(assertRoundTrips('Task', task, anyTask));
});

test('node: unchanged after encoding and decoding', async (t) => {
  await t.notThrowsAsync(assertRoundTrips('Node', node, anyNode));
});

test('secret and config: unchanged after encoding and decoding', async (t) => {
  await t.notThrowsAsync(assertRoundTrips('StoredFile', secretOrConfig, anySecretOrConfig));
});

test('attachment: unchanged after encoding and decoding', async (t) => {
  await t.notThrowsAsync(assertRoundTrips('ContainerAttachment', containerAttachment, anyAttachment));
});

test('certificate and issuer: unchanged after encoding and decoding', async (t) => {
  await t.notThrowsAsync(assertRoundTrips('HostCertificate', hostCertificate, anyCertificate));
  await t.notThrowsAsync(assertRoundTrips('CertificateIssuer', certificateIssuer, anyIssuer));
});

test('deployment: unchanged after encoding and decoding', async (t) => {
  await t.notThrowsAsync(assertRoundTrips('Deployment', deployment, anyDeployment));
});

test('volume: unchanged after encoding and decoding, as stored and as reported', async (t) => {
  await t.notThrowsAsync(assertRoundTrips('Volume', volume, anyVolume));
  await t.notThrowsAsync(assertRoundTrips('ReportedVolume', reportedVolume, anyReportedVolume));
});

test('network: unchanged after encoding and decoding', async (t) => {
  await t.notThrowsAsync(assertRoundTrips('Network', network, anyNetwork));
});

test('cluster: unchanged after encoding and decoding', async (t) => {
  await t.notThrowsAsync(assertRoundTrips('Cluster', cluster, anyCluster));
});

test('assignments: unchanged after encoding and decoding', async (t) => {
  await t.notThrowsAsync(assertRoundTrips('Assignments', assignments, anyAssignmentDiff));
});
