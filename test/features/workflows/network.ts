// A test network with the workflow `flow`. Each of its runs has an instance of `log`, and may fetch
// from a slow destination.
import type { TestContext } from 'node:test'
import {
  createTestNetwork,
  type TestNetworkOptions,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

const IMPORT = "import { comet, Refusal } from 'halley-dht/object'"

const LOG = await classCode(`${IMPORT}
export default class Log {
  lines = []
  add(line) { this.lines.push(line) }
  all() { return this.lines }
  refuse() { throw new Refusal('NO', 'not today') }
}`)

interface Options extends TestNetworkOptions {
  /** One line of further declarations. */
  readonly more?: string
  /** Makes the bundle of the workflow's file. Default: the compiler. */
  readonly compile?: (source: string) => Promise<string>
}

/**
 * @param body of the function, from line 4 of its file on. `https://out.test/held` answers after
 *   `release()`, and other paths never
 */
export async function startFlow(
  t: TestContext,
  body: string,
  { more = '', compile = classCode, ...options }: Options = {}
) {
  const held = Promise.withResolvers<void>()
  const answer = ({ url }: Request) =>
    url.endsWith('/held')
      ? held.promise.then(() => new Response(''))
      : new Promise<Response>(() => {})
  const servers = { 'https://out.test': answer }
  const network = await createTestNetwork({ nodes: 1, n: 1, story: false, servers, ...options })
  t.after(network.close)
  const node = network.nodes[0] as TestNode
  const deploy = async (text: string) => {
    const code = await compile(`${IMPORT}; ${more}
    export default async function flow(input) {
      const log = comet.object('log', comet.runId)
      ${text}
    }`)
    return node.classes.deploy('flow', { code })
  }
  await node.classes.deploy('log', { code: LOG })
  await deploy(body)
  const lines = (id = 'one') => node.object<{ all(): unknown[] }>('log', id).all()
  return { network, node, run: node.workflow('flow', 'one'), deploy, lines, release: held.resolve }
}
