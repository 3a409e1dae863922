// Runs an application on a bare node with a few options, for `examples/NAME/serve.ts`. `halley serve` has all options of `halley start`.
import { parseArgs } from 'node:util'
import { createNode } from 'halley-dht'
import { addressOf, fail } from './front-end.ts'
import { type Application, helpOf, listen, type Values } from './serving.ts'

const TEXT = { type: 'string' } as const
const TEXTS = { type: 'string' as const, multiple: true as const, default: [] as string[] }
const COMMON = {
  listen: TEXT,
  data: TEXT,
  copies: TEXT,
  bootstrap: TEXTS,
  'http-proxy': TEXTS
}
const USAGE =
  'usage: serve.ts --listen HOST:PORT [--data FOLDER] [--bootstrap ADDRESS]... [--copies COUNT] [--http-proxy ADDRESS]...'

export async function runAlone(application: Application): Promise<void> {
  const { name, tuning } = application
  const { listen: at, data, bootstrap, copies, 'http-proxy': proxies, ...given } = readOptions(application)
  const { address: host, family, port } = await addressOf(at)
  const node = await createNode({
    ...(data === undefined ? {} : { data }),
    ...(copies === undefined ? {} : { n: Number(copies) }),
    ...(tuning === undefined ? {} : { tuning }),
    bootstrap,
    listen: [`/ip${family}/${host}/tcp/0`]
  }).catch((error) => fail(error))
  const serving = await listen(application, node, { host, port, given, proxies, warn: console.error }).catch(
    async (error) => {
      await node.stop()
      return fail(error)
    }
  )
  for (const signal of ['SIGINT', 'SIGTERM'])
    process.once(signal, async () => {
      await serving.stop()
      await node.stop()
      process.exit(0)
    })
  console.log(`${name}: http://${at}/`)
  console.log(`for other machines: --bootstrap ${node.addresses().join(' --bootstrap ')}`)
  if (bootstrap.length === 0 && copies === undefined)
    console.log('2 machines have to be up, since data are kept at 3; for a machine alone add --copies 1')
}

function readOptions(application: Application) {
  try {
    const { values } = parseArgs({ options: { ...application.options, ...COMMON } })
    const { listen, ...others } = values as Values<typeof COMMON>
    if (listen === undefined) throw new Error('--listen is missing')
    return { ...others, listen }
  } catch (error) {
    const own = helpOf(application).map(([typed, about]) => `\n  ${typed}: ${about}`)
    return fail(`${(error as Error).message}\n${USAGE}${own.join('')}`, 2)
  }
}
