// The SIP registrar (RFC 3261, section 10): handles a REGISTER request, with which a user's phone
// says where it can be called.
import { type Flows, needsFlow } from './flows.ts'
import type { User } from './location.aso.ts'
import { type Header, parametersOf, readUri, uriOf } from './message.ts'
import { LONGEST_LEASE } from './sockets.ts'
import { type ServerTransaction, SipError } from './transactions.ts'
import { NAME, type Users } from './users.ts'

/** The default lifetime of a registration, in seconds. */
const DEFAULT_LEASE = 3_600
const MAX_ADDRESS = 300

/** @param node the id of this node @returns the headers of the response @throws SipError */
export async function register(
  asked: ServerTransaction,
  users: Users,
  flows: Flows,
  node: string
): Promise<Header[]> {
  const { request, from } = asked
  const name = readUri(uriOf(request.get('To')))?.user
  if (name === undefined || !NAME.test(name)) throw new SipError(404, 'Not Found')
  const user = await users.authenticate(request, name)

  const values = request.all('Contact')
  const lease = request.get('Expires')
  const by = {
    node,
    call: request.get('Call-ID'),
    sequence: Number.parseInt(request.get('CSeq'), 10)
  }
  const contacts: User['contacts'] = {}
  for (const value of values) {
    const uri = uriOf(value)
    const parameters = parametersOf(value)
    // `Contact: *` with `Expires: 0` removes all of the user's phones.
    if (value === '*' && /^0+$/.test(lease) && values.length === 1) {
      for (const [key, contact] of Object.entries(user?.contacts ?? {}))
        contacts[key] = { ...contact, ...by, until: 0 }
      break
    }
    if (!readUri(uri)?.host || uri.length > MAX_ADDRESS) throw new SipError(400, 'Bad Contact')
    const seconds = /^\d+$/.exec(parameters.get('expires') ?? lease)?.[0] ?? DEFAULT_LEASE
    // A phone that names itself (RFC 5626) replaces its earlier contact even from a new address.
    const instance = /^<urn:.{1,100}>$/.exec(parameters.get('+sip.instance') ?? '')?.[0]
    contacts[instance ?? uri] = {
      uri,
      ...(needsFlow(uri, asked) ? { flow: flows.to(from) } : {}),
      ...by,
      preference: Number(parameters.get('q') ?? 1) || 0,
      // In a change, `until` is a lifetime. The object adds its own clock.
      until: Math.min(Number(seconds), LONGEST_LEASE) * 1_000
    }
  }
  // A request without a Contact only asks which phones are registered.
  const present = values.length === 0 ? user?.contacts : await users.change(name, { contacts })
  return responseHeaders(present ?? {})
}

/** Lists the phones that are registered, each with the seconds that it has left. */
function responseHeaders(contacts: User['contacts']): Header[] {
  const headers: Header[] = [['Date', new Date().toUTCString()]]
  for (const [key, { uri, until }] of Object.entries(contacts)) {
    const left = Math.ceil((until - Date.now()) / 1_000)
    const instance = key === uri ? '' : `;+sip.instance="${key}"`
    if (left > 0) headers.push(['Contact', `<${uri}>;expires=${left}${instance}`])
  }
  return headers
}
