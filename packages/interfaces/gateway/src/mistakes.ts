// Finds mistakes in the options of startGateway that no type checker has caught. Those that would leave the gateway open are refused.
import { HTTP_OPTIONS, optionFault } from '@halley/model'
import { optionWarnings, type Protection, unsafeOption } from '@halley/model/spelling'
import { HalleyError } from 'halley'
import { GatewayError } from './errors/errors.ts'

const PROTECTIONS: Readonly<Record<string, Protection>> = {
  tokens: {
    names: [
      'token',
      'tokens',
      'tokensFile',
      'accessToken',
      'authToken',
      'auth',
      'secret',
      'password',
      'allowlist'
    ],
    danger: 'every client could do everything; give "tokens" the name of a file'
  },
  tls: {
    names: ['tls', 'tsl', 'ssl', 'https', 'tlsCert', 'tlsKey', 'cert', 'certificate', 'key'],
    danger: 'it would serve plain HTTP; give "tls" the files { cert, key }'
  },
  admin: {
    names: ['admin', 'httpAdmin', 'adminAddress', 'adminHost', 'adminPort'],
    danger: 'the main address would serve the operators too; give "admin" a { host, port }'
  }
}

interface Options {
  readonly host: string
  readonly admin?: { readonly host: string }
  readonly connections?: number
}

/**
 * @returns a warning for each unknown option that is harmless
 * @throws HalleyError OPTION_UNKNOWN; GatewayError LISTEN_FAILED
 */
export function checkOptions(options: Options, known: object): string[] {
  const missing = Object.entries(PROTECTIONS).flatMap(([name, protection]) =>
    Reflect.get(options, name) === undefined ? protection : []
  )
  const refusal = unsafeOption('startGateway', options, known, missing)
  if (refusal !== undefined) throw new HalleyError('OPTION_UNKNOWN', refusal)
  const { host, admin, connections = HTTP_OPTIONS.connections.default } = options
  const fault = [host, admin?.host].includes('')
    ? 'the host is empty, which would mean all addresses; for that, write 0.0.0.0 or ::'
    : optionFault('connections', HTTP_OPTIONS.connections, connections)
  if (fault !== undefined) throw new GatewayError('LISTEN_FAILED', `cannot serve HTTP: ${fault}`)
  return optionWarnings('startGateway', options, known)
}
