import type { Application } from '../records.ts';

/** A record is a row that the worker writes, and a durable message that waits in RabbitMQ. */
export const CELERY: Application = {
  name: 'celery',
  images: ['rabbitmq', 'django'],
  services: ['broker', 'web', 'worker'],
  imported: 0,
  driver: (stack) => ({
    write: (number) => stack.request(8000, `/orders/${number}`, '-XPOST'),
    read: async () => JSON.parse(await stack.request(8000, '/orders')),
  }),
};
