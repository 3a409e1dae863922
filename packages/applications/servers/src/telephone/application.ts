// The entry point of `halley serve telephone`, a SIP proxy and registrar: its options, its node's
// defaults, and the HTTP request that sets a password.
import type { IncomingMessage, ServerResponse } from 'node:http'
import { isIP } from 'node:net'
import { text } from 'node:stream/consumers'
import { bodyOf, HttpError, inOrder, loginOf, sendError } from '../common/http.ts'
import { defineApplication } from '../common/serving.ts'
import { Telephone } from './telephone.ts'
import { digestOf, NAME, Users } from './users.ts'

/** Milliseconds of CPU per minute for all registrations through this node. */
const CPU_MS = 60_000

const MAX_PASSWORD = 1_000

export const application = defineApplication(
  'telephone',
  { ownerCpuMs: CPU_MS, objectCpuMs: CPU_MS / 10 },
  (node, server, stopping, { name: host, redirect, access }) => {
    if (host !== undefined && !isIP(host) && !/^[a-z\d][-a-z\d.]*$/i.test(host))
      throw new Error('--name is a host name or an address, without a port')
    const users = new Users(node, access)
    const telephone = new Telephone(node, users, { server, stopping, host }, redirect)
    server.on(
      'request',
      inOrder((request, response) => {
        answer(users, request, response).catch((error) => sendError(response, error))
      })
    )
    return telephone.listening
  },
  {
    options: {
      name: {
        type: 'string',
        value: 'HOST',
        about:
          'name or address under which phones reach this machine (default: the host in --address)'
      },
      redirect: {
        type: 'boolean',
        about: 'redirect callers to the phones, instead of proxying calls'
      }
    }
  }
)

/** Sets the password of a user. The body is the new password, if there is one already. */
async function answer(
  users: Users,
  request: IncomingMessage,
  response: ServerResponse
): Promise<void> {
  if (request.method !== 'PUT')
    throw new HttpError(405, 'to set a password: curl -X PUT -u NAME:PASSWORD', { allow: 'PUT' })
  const [name, password] = loginOf(request.headers.authorization)
  if (!NAME.test(name) || password === '')
    throw new HttpError(400, 'a password is needed, and a name of letters, digits and -_.+*#')
  if (!users.mayChoosePassword(name)) throw new HttpError(403, 'the operator sets the passwords')
  // A password from a file or from `echo` ends with a line break, which no phone would send.
  const next = (await text(bodyOf(request, MAX_PASSWORD))).replace(/[\r\n]+$/, '')
  const change = { digest: digestOf(name, next || password), former: digestOf(name, password) }
  if ((await users.change(name, change)) === undefined)
    throw new HttpError(401, 'the password is wrong')
  response.end('the password is set\n')
}
