// Tests restic and curl against the archive (`halley serve archive`) on three machines, one of
// which dies during a backup.
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { get, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { setTimeout as pause } from 'node:timers/promises'
import { check, HESITATION_MS, type Scene } from './scene.ts'

const FILES = 20
const UPLOADS = 100

const hashOf = (content: string | Uint8Array) => createHash('sha256').update(content).digest('hex')

/**
 * Runs the part `archive`.
 * @param megabytes the size of the folder that is backed up
 */
export async function runArchive(scene: Scene, megabytes: number): Promise<void> {
  const [, , dying] = await scene.machines((host) => ['--data', join(scene.folder, `node ${host}`)])
  const repository = (host: number) =>
    `rest:${scene.url(host, '/backups/').replace('//', '//ann:password@')}`
  const restic = async (host: number, ...args: readonly string[]) => {
    const began = Date.now()
    await scene.run('restic', ...args, '-r', repository(host))
    console.log(`ok: restic ${args[0]}, ${(Date.now() - began) / 1_000} s`)
  }
  const source = join(scene.folder, 'source')
  mkdirSync(source)
  const fill = (files: number) => {
    for (let file = 0; file < files; file++)
      scene.write(`source/file ${file}`, randomBytes((megabytes * 1e6) / FILES))
  }
  fill(FILES)
  await restic(1, 'init')
  // All machines back up into one repository at the same time.
  const backUp = () => Promise.all([1, 2, 3].map((host) => restic(host, 'backup', source)))
  await Promise.all([slowly(scene), burst(scene).then(backUp)])
  fill(FILES / 2)
  const interrupted = scene.start('restic', 'backup', source, '-r', repository(2))
  // restic prints this when it has locked the repository, and is about to upload.
  await interrupted.says('using parent snapshot')
  await dying.program.stop('SIGKILL')
  await interrupted.succeeds()
  await restic(1, 'forget', '--keep-last', '1', '--prune')
  await restic(2, 'check', '--read-data')
  await restic(1, 'restore', 'latest', '--target', 'restored')
  check('the restored files', await scene.run('diff', '-r', source, join('restored', source)), '')
}

/**
 * An upload and a download that each pause in the middle. The file is larger than what sockets
 * buffer.
 */
async function slowly(scene: Scene): Promise<void> {
  const content = randomBytes(16_000_000)
  const path = `/${hashOf(content)}`
  const upload = scene.start('curl', '-sSf', '-u', 'ann:password', '-T', '-', scene.url(1))
  upload.child.stdin?.write(content.subarray(0, 1_500_000))
  await pause(HESITATION_MS)
  upload.child.stdin?.end(content.subarray(1_500_000))
  check('a slow upload', await upload.succeeds(), `${scene.url(1, path)}\n`)
  const [download] = (await once(get(scene.url(2, path)), 'response')) as [IncomingMessage]
  await pause(HESITATION_MS)
  check('a slow download', hashOf(await buffer(download)), hashOf(content))
  await scene.run('curl', '-sSf', '-u', 'ann:password', '-X', 'DELETE', scene.url(2, path))
  check('the deleted file', (await fetch(scene.url(1, path))).status, 404)
}

/** Two users store each file at once, at different machines. Then one of them deletes it. */
async function burst(scene: Scene): Promise<void> {
  const texts = Array.from({ length: UPLOADS / 2 }, (_, at) => `file ${at};`)
  const as = (user: string, request: string, url: string) => ({
    user: `${user}:password`,
    request,
    url
  })
  const upload = (data: string) =>
    ['ann', 'bob'].map((user, at) => ({ ...as(user, 'PUT', scene.url(at + 1)), data }))
  await scene.burst(texts.flatMap(upload))
  const urls = texts.map((text) => scene.url(3, `/${hashOf(text)}`))
  await scene.burst(urls.map((url) => as('ann', 'DELETE', url)))
  const got = await scene.burst(urls.map((url) => ({ url })))
  check(`${UPLOADS} uploads at once`, got.split(/(?<=;)/).sort(), texts.sort())
}
