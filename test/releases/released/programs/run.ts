// Compiles and runs the programs with any version of Halley. As a command, it records what a
// release makes of them:
//
//   node test/releases/released/programs/run.ts CHECKOUT COMMIT
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import process from 'node:process'
import { pathToFileURL } from 'node:url'
import { gzipSync } from 'node:zlib'
import type { readObject } from '@halley/aso'
import type { AnyClass } from '@halley/aso/remote'
import { classNameOf, type Value } from '@halley/model'
import type { createTestNetwork } from '../../../../packages/measuring/testing/src/index.ts'
import { PROGRAMS, type Program } from './programs.ts'

export type Recording = Record<string, { readonly bundles: string[]; readonly results: unknown[] }>

export async function compile(
  read: typeof readObject,
  { versions, files }: Program
): Promise<string[]> {
  const folder = mkdtempSync(join(tmpdir(), 'halley-released-'))
  try {
    for (const [name, text] of Object.entries(files ?? {})) {
      mkdirSync(dirname(join(folder, name)), { recursive: true })
      writeFileSync(join(folder, name), text)
    }
    const bundles: string[] = []
    for (const text of versions) {
      writeFileSync(join(folder, 'main.ts'), `import { comet } from 'halley-dht/object'\n${text}`)
      bundles.push(await read(join(folder, 'main.ts')))
    }
    return bundles
  } finally {
    rmSync(folder, { recursive: true })
  }
}

export async function start(create: typeof createTestNetwork) {
  const results: unknown[] = []
  const receive = ({ body }: { body?: unknown }) => void results.push({ webhook: body })
  const network = await create({
    nodes: 1,
    n: 1,
    r: 1,
    w: 1,
    story: false,
    webhooks: { out: { receive } }
  })
  const node = network.nodes[0]!
  /** The results and error codes of the calls, and the bodies of the webhooks. */
  const run = async (name: string, bundles: readonly string[]): Promise<unknown[]> => {
    for (const code of bundles) {
      const isClass = classNameOf(code) !== undefined
      await (isClass ? node.classes.deploy(name, { code }) : node.put(name, { code }))
      for (const [method, ...args] of PROGRAMS[name]!.calls) {
        const called = isClass
          ? node.object<AnyClass>(name, 'one')[method]!(...args)
          : node.get(name, { payload: [method, ...args] as Value }).then(({ value }) => value)
        results.push(await called.catch(({ code }) => ({ failed: code })))
        await network.advance('200ms')
      }
    }
    return results.splice(0)
  }
  return { network, run }
}

if (import.meta.main) {
  const [checkout = '', commit] = process.argv.slice(2)
  const load = (name: string) => import(pathToFileURL(join(checkout, `dist/${name}.js`)).href)
  const { network, run } = await start((await load('testing')).createTestNetwork)
  const recording: Recording = {}
  for (const [name, program] of Object.entries(PROGRAMS)) {
    const bundles = await compile((await load('object')).readObject, program)
    recording[name] = { bundles, results: await run(name, bundles) }
  }
  await network.close()
  writeFileSync(join(import.meta.dirname, `${commit}.json.gz`), gzipSync(JSON.stringify(recording)))
}
