import type { DnsGiftJson } from '#proto/api/dns.ts';
import { type BodyOf, implement } from '#proto/api/routes.ts';
import {
  decodeBody,
  type Field,
  givenBooleanField,
  givenTextField,
  listField,
  objectField,
  type RequiredField,
  textField,
  textListField,
} from '#proto/api/specs/fields.ts';
import type { Clock } from '#proto/base/clock.ts';
import { invalid } from '#proto/base/errors.ts';
import type { Route } from '#proto/http/router.ts';
import { emptyReply, json } from '#proto/http/types.ts';
import { HOSTS } from '#proto/types/settings/http-types.ts';
import type { Handlers } from '../../api/handlers.ts';
import type { DnsSettings } from './control.ts';
import type { DnsRequest, Gift } from './plan/settings.ts';
import { dnsView } from './view.ts';

const hostField: RequiredField<string> = {
  encode: textField.encode,
  decode(value, path) {
    const [host, ...more] = HOSTS.parse(textField.decode(value, path) ?? '') ?? [];
    if (host === undefined || more.length > 0)
      throw invalid(`invalid ${path}: expected a name such as example.com, found ${JSON.stringify(value)}`);
    return host;
  },
};

const zoneField: Field<string> = {
  ...hostField,
  decode: (value, path) => (value ? hostField.decode(value, path) : undefined),
};

const dnsBody = objectField<DnsRequest, BodyOf<'POST /shoal/dns'> & BodyOf<'POST /shoal/dns/try'>>({
  provider: ['Provider', textField],
  secret: ['Secret', givenTextField],
  server: ['Server', textField],
  ttl: ['TTL', textField],
  records: ['Records', givenBooleanField],
  except: ['Except', textListField],
  zone: ['Zone', zoneField],
  names: [
    'Names',
    listField(
      objectField<Gift, DnsGiftJson>({ name: ['Name', hostField], addresses: ['Addresses', textListField] }),
    ),
  ],
});

/** Returns the routes of `shoal dns`. */
export function dnsRoutes(
  { reads, writes }: Handlers<{ readonly control: { readonly dns: DnsSettings } }>,
  clock: Pick<Clock, 'wallMs'>,
): Route[] {
  const show = reads((view) => json(dnsView(view, clock.wallMs())));
  // With many hosts, a trial takes longer than a request to the leader may.
  const tryOut = reads(async (_view, request, { control }) =>
    json(await control.dns.try(decodeBody(dnsBody, await request.json()), request.signal)),
  );
  const enable = writes(async ({ control }, request) => {
    await control.dns.enable(decodeBody(dnsBody, await request.json()));
    return emptyReply();
  });
  const disable = writes(({ control }) => control.dns.disable().then(() => emptyReply()));
  return [
    implement('GET /shoal/dns', show),
    implement('POST /shoal/dns/try', tryOut),
    implement('POST /shoal/dns', enable),
    implement('DELETE /shoal/dns', disable),
  ];
}
