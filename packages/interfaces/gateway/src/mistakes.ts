// Finds mistakes in the options of startGateway that no type checker has caught. They are warnings, because earlier releases of Halley
// started in spite of them.
import { HTTP_OPTIONS, optionFault } from '@halley/model'
import { optionWarnings, type Protection } from '@halley/model/spelling'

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
    danger: 'every client can do everything; give "tokens" the name of a file'
  },
  tls: {
    names: ['tls', 'tsl', 'ssl', 'https', 'tlsCert', 'tlsKey', 'cert', 'certificate', 'key'],
    danger: 'it serves plain HTTP; give "tls" the files { cert, key }'
  },
  admin: {
    names: ['admin', 'httpAdmin', 'adminAddress', 'adminHost', 'adminPort'],
    danger: 'the main address serves the operators too; give "admin" a { host, port }'
  }
}

interface Options {
  readonly host: string
  readonly admin?: { readonly host: string }
  readonly connections?: number
}

/** A warning for each mistake. */
export function checkOptions(options: Options, known: object): string[] {
  const missing = Object.entries(PROTECTIONS).flatMap(([name, protection]) =>
    Reflect.get(options, name) === undefined ? protection : []
  )
  const { host, admin, connections = HTTP_OPTIONS.connections.default } = options
  return [
    ...optionWarnings('startGateway', options, known, missing),
    [host, admin?.host].includes('')
      ? 'the host is empty, which means all addresses; for that, write 0.0.0.0 or ::'
      : undefined,
    optionFault('connections', HTTP_OPTIONS.connections, connections)
  ].filter((warning) => warning !== undefined)
}
