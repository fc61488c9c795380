import { waitFor } from '../../wait-for.ts';
import type { Application } from '../records.ts';
import type { Stack } from '../stack.ts';

/** A record is a series. The exporter then forgets it, so that no later scrape hides a loss. */
export const PROMETHEUS: Application = {
  name: 'prometheus',
  images: ['prometheus'],
  services: ['prometheus', 'exporter'],
  imported: 0,
  driver: (stack) => ({
    async write(number) {
      await stack.exec('exporter', 'sh', '-c', `echo 'record{number="${number}"} 1' >/tmp/metrics`);
      await waitFor(`record ${number} is scraped`, async () => (await seriesOf(stack)).includes(number));
      await stack.exec('exporter', 'rm', '/tmp/metrics');
    },
    read: async () => ({ series: await seriesOf(stack) }),
  }),
};

async function seriesOf(stack: Stack): Promise<number[]> {
  const reply = await stack.request(9090, '/api/v1/query', '-d', 'query=last_over_time(record[1d])');
  const series: { metric: { number: string } }[] = JSON.parse(reply).data.result;
  return series.map(({ metric }) => Number(metric.number));
}
