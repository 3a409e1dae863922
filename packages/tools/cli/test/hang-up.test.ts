// A terminal that closes stops what runs in it, but not what was started with nohup.
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { mkdir, readFile, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { LAUNCHER } from '../../../../test/support/program.ts'
import { until } from '../../../../test/support/wait.ts'

const skip = process.platform !== 'linux' && 'the signs are Linux’s'

test('a node started with nohup survives the end of its terminal', { skip }, async (t) => {
  const child = await started(t, ['nohup', process.execPath])
  process.kill(-child.pid, 'SIGHUP')
  // A node that stops takes no new connections.
  for (let times = 0; times < 20; times++)
    assert.equal(
      (await fetch(`${child.http}/healthz`, { headers: { connection: 'close' } })).status,
      200
    )
})

const script = spawnSync('script', ['--version']).status === 0
test('a node started without nohup stops cleanly when its terminal ends', {
  skip: skip || (!script && 'script is not installed')
}, async (t) => {
  const child = await started(t, [process.execPath], true)
  process.kill(child.pid, 'SIGKILL')
  await until(async () => (await child.said()).includes('"stopped"'))
})

interface Started {
  /**
   * The process id of the leader of the node's process group, or of the program that plays its
   * terminal.
   */
  readonly pid: number
  readonly http: string
  said(): Promise<string>
}

/** Starts a node through `command`, in a session of its own. */
async function started(
  t: TestContext,
  command: readonly string[],
  inTerminal = false
): Promise<Started> {
  const folder = temporaryFolder(t)
  const said = () => readFile(join(folder, 'out'), 'utf8').catch(() => '')
  const all = [
    ...command,
    LAUNCHER,
    'start',
    '--json',
    '--data',
    join(folder, 'd'),
    '--http',
    '127.0.0.1:0'
  ]
  const line = `exec ${all.map((word) => `'${word}'`).join(' ')} > '${join(folder, 'out')}'`
  const [program, ...args] = inTerminal ? ['script', '-qfc', line, '/dev/null'] : ['sh', '-c', line]
  // The tests themselves may run under nohup.
  const env = { ...process.env, _: undefined }
  const child = spawn(program!, args, { stdio: 'ignore', detached: true, env })
  // What runs in the terminal of a program that is killed is hung up.
  t.after(() => void spawnSync('kill', ['-KILL', '--', `-${child.pid}`]))
  await until(async () => (await said()).includes('\n'))
  return { pid: child.pid!, http: JSON.parse(await said()).http, said }
}

// Plain JavaScript, as the launcher.
const { outlivesTerminal }: { outlivesTerminal(begun: string | undefined, proc: string): boolean } =
  await import(new URL('../bin/hang-up.js', import.meta.url).href)

test('nohup and services are recognized, and a terminal is not mistaken for them', async (t) => {
  const proc = temporaryFolder(t)
  /**
   * Asks `outlivesTerminal` about a fake /proc/self of process 42.
   * @param session 42 if the process leads its session
   * @param terminal the device number of its terminal: 34,816 for /dev/pts/0, or 0 for none
   * @param flags those of its standard input, in octal. A last digit of 1 means write-only, which
   *   is how nohup leaves it.
   * @param input the file that its standard input is
   */
  const told = async (session: number, terminal: number, flags: string, input: string) => {
    const folder = join(proc, `${session} ${terminal} ${flags} ${input.replaceAll('/', '-')}`)
    for (const name of ['fd', 'fdinfo']) await mkdir(join(folder, name), { recursive: true })
    await writeFile(join(folder, 'stat'), `42 (a (b) c) S 41 42 ${session} ${terminal} 42 4194304`)
    await writeFile(join(folder, 'fdinfo/0'), `pos:\t0\nflags:\t${flags}\nmnt_id:\t23\n`)
    await symlink(input, join(folder, 'fd/0'))
    return outlivesTerminal('/usr/bin/node', folder)
  }
  assert.equal(await told(7, 34_816, '02100001', '/dev/null'), true, 'nohup')
  assert.equal(await told(7, 34_816, '0100002', '/dev/pts/0'), false, 'a terminal')
  assert.equal(await told(7, 34_816, '0100000', '/dev/null'), false, 'in the background')
  assert.equal(await told(7, 0, '0100000', 'pipe:[1]'), false, 'the child of a program')
  assert.equal(await told(42, 0, '0100000', '/dev/null'), true, 'a service')
  assert.equal(outlivesTerminal('/usr/bin/nohup', '/nowhere'), true)
  assert.equal(outlivesTerminal('/usr/bin/node', '/nowhere'), false)
})
