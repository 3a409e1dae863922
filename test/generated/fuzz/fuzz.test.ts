// Runs each fuzzer for a few seconds, and checks that the network fuzzer notices a crash. main.ts
// fuzzes for longer.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { temporaryFolder } from '../../support/folder.ts'
import { whyNoNetworkNamespaces } from '../../support/namespaces.ts'
import { forReleaseIf } from '../../support/release.ts'

function fuzz(
  t: TestContext,
  file: string,
  ...words: string[]
): Promise<{ code: unknown; output: string }> {
  const command = [join(import.meta.dirname, file), '--seed', '1', ...words]
  return new Promise((resolve) =>
    execFile(process.execPath, command, { signal: t.signal }, (error, out, err) =>
      resolve({ code: error?.code ?? error?.signal ?? 0, output: out + err })
    )
  )
}

for (const rounds of [300, 1_000])
  it(
    forReleaseIf(
      rounds > 300,
      `the client survives ${rounds} rounds with a gateway that sends odd answers`
    ),
    async (t) => {
      const { code, output } = await fuzz(t, 'client.ts', '--rounds', String(rounds))
      assert.equal(code, 0, output)
      // STEPPED_BACK occurs in only one round of several hundred.
      for (const outcome of [
        'ANSWER_INVALID',
        'SIGNATURE_INVALID',
        'ok',
        ...(rounds > 300 ? ['STEPPED_BACK'] : [])
      ])
        assert.ok(output.includes(`${outcome} ×`), output)
    }
  )

it('damaged tables are read, or refused with the name of their file', async (t) => {
  const { code, output } = await fuzz(t, 'tables.ts', '--rounds', '1000')
  assert.equal(code, 0, output)
  for (const target of ['trace', 'matrix', 'records'])
    assert.ok(output.includes(`${target} ×`), output)
})

describe('the network fuzzer', {
  concurrency: true,
  skip: whyNoNetworkNamespaces() ?? false
}, () => {
  it('reaches every protocol, and nodes survive its odd messages', async (t) => {
    const { code, output } = await fuzz(t, 'main.ts', '--quick')
    assert.equal(code, 0, output)
    for (const setup of ['open', 'guarded'])
      assert.match(output, new RegExp(`^${setup}: .* MB live`, 'm'))
  })

  it('fails on a crash, and prints the seed, the last messages and the stack [release]', async (t) => {
    const folder = temporaryFolder(t)
    const launcher = join(folder, 'halley.mjs')
    writeFileSync(
      launcher,
      `import { subscribe } from 'node:diagnostics_channel'
    subscribe('http.server.request.start', ({ request }) => {
      if (/^.announce.*=(-1|NaN|null|true)(&|$)/.test(request.url)) throw new Error('planted')
    })
    await import('${new URL('../../../packages/tools/cli/bin/halley.js', import.meta.url)}')`
    )
    const { code, output } = await fuzz(
      t,
      'main.ts',
      '--minutes',
      '5',
      '--setup',
      'open',
      '--only',
      'tracker',
      '--launcher',
      launcher
    )
    assert.equal(code, 1, output)
    // On a busy machine the stack arrives long before the exit.
    assert.match(
      output,
      /tracker: .*Error: planted.*FAILED with seed 1 in round \d+: the node (exited with 1|logged an internal error)/s
    )
  })
})
