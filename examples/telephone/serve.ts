// Starts a Halley node with a SIP registrar and proxy. Users set their passwords through its HTTP server.
//
//   npx node examples/telephone/serve.ts --listen HOST:PORT [--data FOLDER] [--bootstrap ADDRESS]... [--copies COUNT] [--name HOST] [--redirect]
import type { IncomingMessage, ServerResponse } from 'node:http'
import { isIP } from 'node:net'
import { serve } from '../serving.ts'
import { Telephone } from './telephone.ts'
import { digestOf, NAME, Users } from './users.ts'

/** Milliseconds of CPU per minute for all registrations through this node. */
const CPU_MS = 60_000

const MAX_PASSWORD = 1_000

await serve(
  'telephone',
  { ownerCpuMs: CPU_MS, objectCpuMs: CPU_MS / 10 },
  (node, server, stopping, { name: host, redirect, access }) => {
    if (host !== undefined && !isIP(host) && !/^[a-z\d][-a-z\d.]*$/i.test(host))
      throw new Error('--name is a host name or an address, without a port')
    const users = new Users(node, access)
    const telephone = new Telephone(node, users, server, stopping, { host, redirect })
    server.on('request', (request, response) => {
      answer(users, request, response).catch((error: Error) => {
        console.error(`${request.method} ${request.url}: ${error.message}`)
        response.writeHead(503, { 'retry-after': '5' }).end(`${error.message}\n`)
      })
    })
    return telephone.listening
  },
  {
    usage: '[--name HOST] [--redirect]',
    options: { name: { type: 'string' }, redirect: { type: 'boolean' } }
  }
)

/** Sets the password of a user. The body is the new password, if there is one already. */
async function answer(users: Users, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const end = (status: number, message: string) => response.writeHead(status).end(`${message}\n`)
  if (request.method !== 'PUT') return void end(405, 'to set a password: curl -X PUT -u NAME:PASSWORD')
  const [, credentials = ''] = /^Basic (\S+)$/i.exec(request.headers.authorization ?? '') ?? []
  const [, name = '', password = ''] =
    /^([^:]*):(.*)$/s.exec(Buffer.from(credentials, 'base64').toString()) ?? []
  if (!NAME.test(name) || password === '')
    return void end(400, 'a password is needed, and a name of letters, digits and -_.+*#')
  if (!users.mayChoosePassword(name)) return void end(403, 'the operator sets the passwords')
  const former = digestOf(name, password)
  let next = ''
  for await (const chunk of request.setEncoding('utf8')) {
    next += chunk
    if (next.length > MAX_PASSWORD) return void end(413, 'the password is too long')
  }
  const digest = next === '' ? former : digestOf(name, next)
  if ((await users.change(name, { digest, former })) !== undefined)
    return void end(200, 'the password is set')
  response.setHeader('www-authenticate', 'Basic realm="halley"')
  end(401, 'the password is wrong')
}
