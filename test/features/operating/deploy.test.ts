// Checks the files in `deploy` with the tools that will read them.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { startGateway } from '@halley/gateway'
import { validate as validateDockerfile } from 'dockerfile-utils'
import { createNode } from 'halley'
import { createProgram } from '../../../packages/tools/cli/src/program.ts'
import { temporaryFolder } from '../../support/folder.ts'
import { nonEmpty } from '../../support/non-empty.ts'

const FOLDER = join(import.meta.dirname, '../../../deploy')
const [unit, compose, container] = ['halley.service', 'compose.yaml', 'Dockerfile'].map((name) =>
  readFileSync(join(FOLDER, name), 'utf8')
) as [string, string, string]
const [alerts, alertTests, dashboard] = ['alerts.yml', 'alerts.test.yml', 'dashboard.json'].map(
  (name) => readFileSync(join(FOLDER, name), 'utf8')
) as [string, string, string]
/** The text of all Prometheus queries. */
const queries = alerts + dashboard.replaceAll('\\"', '"')

describe('deploy', () => {
  it('gives all packages the version of the whole', () => {
    const versionOf = (path: string) => JSON.parse(readFileSync(path, 'utf8')).version
    for (const path of nonEmpty(globSync(join(FOLDER, '../packages/*/*/package.json'))))
      assert.equal(versionOf(path), versionOf(join(FOLDER, '../package.json')), path)
  })

  it('starts nodes with options that `halley start` knows', () => {
    const [, words = ''] = /^CMD (\[.*\])$/m.exec(container) ?? []
    const lines = [
      ...unit.matchAll(/^ExecStart=halley (.+) \$HALLEY_OPTIONS$/gm),
      ...compose.matchAll(/>-\n\s+(start .+\n.+)$/gm)
    ].map(([, line = '']) => line.split(/\s+/))
    // One command of the systemd unit, and three of the compose file.
    assert.equal(lines.length, 4)
    for (const [command, ...options] of [JSON.parse(words) as string[], ...lines]) {
      const program = createProgram({ out: () => {}, err: () => {}, colour: false }, [])
      const start = program.commands.find((one) => one.name() === command)
      assert.deepEqual(start?.parseOptions(options), { operands: [], unknown: [] })
    }
  })

  it('gives every node a secret', () => {
    const program = createProgram({ out: () => {}, err: () => {}, colour: false }, [])
    const start = program.commands.find((one) => one.name() === 'start')
    const name = start?.options.find(({ long }) => long === '--secret-file')?.envVar
    for (const file of [unit, compose, container])
      assert.match(file, new RegExp(`${name}[=:] ?\\S*/secret\\b`))
  })

  it('has a valid systemd unit with few permissions', (t) => {
    if (!isThere('systemd-analyze')) return t.skip('systemd-analyze is not installed')
    const folder = temporaryFolder(t)
    const path = join(folder, 'halley.service')
    // systemd checks that the program exists.
    writeFileSync(path, unit.replace('ExecStart=halley', `ExecStart=${process.execPath}`))
    assert.equal(told('systemd-analyze', 'verify', path), '')
    // The exposure may be up to 2.0 of 10. The option takes tenths.
    told('systemd-analyze', 'security', '--offline=true', '--threshold=20', '--no-pager', path)
  })

  it('has a valid compose file', (t) => {
    const tool = [['docker', 'compose'], ['docker-compose']].find((words) =>
      isThere(...words, 'version')
    )
    if (tool === undefined) return t.skip('Docker Compose is not installed')
    told(...tool, '--file', join(FOLDER, 'compose.yaml'), 'config', '--quiet')
  })

  it('has alerts that fire as their tests say', (t) => {
    if (!isThere('promtool')) return t.skip('promtool is not installed')
    told('promtool', 'test', 'rules', join(FOLDER, 'alerts.test.yml'))
  })

  it('has a test for each alert', () => {
    const tested = new Set(alertTests.match(/(?<=alertname=")\w+/g))
    assert.deepEqual([...tested].sort(), alerts.match(/(?<=- alert: )\w+/g)?.sort())
  })

  it('has alerts and a dashboard of metrics and label values that a node exposes', async (t) => {
    const data = temporaryFolder(t)
    const node = await createNode({ data, workers: 0, n: 1, r: 1, w: 1 })
    const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
    try {
      // A route gets its series with its first answer, whatever that is.
      for (const path of ['objects/k', 'ordered/k', 'owned/k'])
        await (await fetch(`${gateway.url}/v1/${path}`)).text()
      await (await fetch(`${gateway.url}/v1/classes/c/i/m`, { method: 'POST' })).text()
      const exposed = await (await fetch(`${gateway.url}/metrics`)).text()
      const errors =
        readFileSync(join(FOLDER, '../docs/reference/errors.md'), 'utf8').match(
          /(?<=<a id=")\w+/g
        ) ?? []
      const used = [...queries.matchAll(/\b((?:halley|nodejs|process)_\w+)(?:\{(.*?)\})?/g)]
      assert.ok(used.length > 40)
      for (const [, name, matchers = ''] of used) {
        const series = exposed.split('\n').filter((line) => line.split(/[ {]/)[0] === name)
        assert.notEqual(series.length, 0, `no node exposes ${name}`)
        for (const [, label, pattern = ''] of matchers.matchAll(/(\w+)=~?"(.*?)"/g)) {
          const values =
            label === 'code'
              ? errors
              : (series.join().match(RegExp(`(?<=${label}=")[^"]*`, 'g')) ?? [])
          // Each alternative that is not in parentheses has to match by itself.
          for (const alternative of pattern.split(/\|(?![^(]*\))/))
            assert.ok(
              values.some((value) => RegExp(`^${alternative}$`).test(value)),
              `${name} has no ${label} ${alternative}`
            )
        }
      }
    } finally {
      await gateway.stop()
      await node.stop()
    }
  })

  it('has a valid Dockerfile', () => {
    assert.deepEqual(validateDockerfile(container), [])
  })
})

function isThere(program = '', ...words: string[]): boolean {
  return spawnSync(program, words.length > 0 ? words : ['--version']).status === 0
}

/** Runs a program that has to succeed, and returns its stderr. */
function told(program = '', ...words: string[]): string {
  const { status, stdout, stderr } = spawnSync(program, words, { encoding: 'utf8' })
  assert.equal(status, 0, `${program}: ${stdout}${stderr}`)
  return stderr
}
