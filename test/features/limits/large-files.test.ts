// Each reader of a whole file refuses one beyond the limit, as when a name leads to a log by
// mistake.
import assert from 'node:assert/strict'
import { mkdirSync, truncateSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { createNode } from 'halley-dht'
import {
  defineApplication,
  type Listening,
  listen
} from '../../../packages/applications/servers/src/common/serving.ts'
import {
  type GatewayOptions,
  startGateway
} from '../../../packages/interfaces/gateway/src/index.ts'
import { FakeNode } from '../../../packages/interfaces/gateway/test/fake-node.ts'
import { reportInterrupted } from '../../../packages/measuring/lab/src/crawl/study.ts'
import { readBackup } from '../../../packages/tools/cli/src/backup/folder.ts'
import { settingsOf, textOf } from '../../../packages/tools/project/src/files.ts'
import { temporaryFolder } from '../../support/folder.ts'

const LOOPBACK = { host: '127.0.0.1', port: 0 }

const node = async (options: object) => (await createNode(options)).stop()

const gateway = async (options: Partial<GatewayOptions>) =>
  (await startGateway(new FakeNode(), { ...LOOPBACK, ...options })).stop()

async function server(files: Partial<Listening>): Promise<void> {
  const application = defineApplication('empty', {}, () => {})
  await (
    await listen(application, undefined as never, { ...LOOPBACK, given: {}, warn() {}, ...files })
  ).stop()
}

function crawl(folder: string) {
  for (const name of ['visits.jsonl', 'runs']) writeFileSync(join(folder, name), '')
  return reportInterrupted(folder)
}

/** For each name of a file, a function that makes Halley read it. */
const READERS: Record<string, (file: string, folder: string) => unknown> = {
  tokens: (tokens) => gateway({ tokens }),
  'gateway.pem': (file) => gateway({ tls: { cert: file, key: file } }),
  'identity.key': (_, data) => node({ data }),
  'webhook-secret': (file) =>
    node({ webhooks: { mail: { url: 'http://127.0.0.1:1', classes: ['*'], secret: { file } } } }),
  users: (users) => server({ users }),
  'server-cert.pem': (cert) => server({ tls: { cert, key: import.meta.filename } }),
  'server-key.pem': (key) => server({ tls: { cert: import.meta.filename, key } }),
  'script.js': (file) => textOf(file),
  'package.json': (_, folder) => settingsOf(folder),
  'experiment.yaml': (_, folder) => crawl(folder),
  'halley-backup.part/plan.json': (_, folder) => readBackup(folder)
}

for (const [name, read] of Object.entries(READERS))
  test(`${name} is refused beyond 16 MiB`, async (t) => {
    const folder = temporaryFolder(t)
    const file = join(folder, name)
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, '', { mode: 0o600 })
    truncateSync(file, 16 * 1024 * 1024 + 1)
    // The reason may be in the error's cause.
    const outcome = await Promise.try(read, file, folder).then(() => 'it was read', inspect)
    assert.match(outcome, /is too large; at most 16777216 bytes/)
  })
