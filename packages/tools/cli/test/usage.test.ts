// Tests the help of the commands, and how they report wrong usage.
import assert from 'node:assert/strict'
import test from 'node:test'
import { captured, GREETING } from './captured.ts'

const WRONG: readonly (readonly [args: string[], says: RegExp])[] = [
  [['frob'], /unknown command 'frob'/],
  [['gte'], /Did you mean get\?/],
  [['get'], /missing required argument 'key'/],
  [['get', 'a', 'b'], /too many arguments.* but got 2\.$/m],
  [['get', ''], /at least one character/],
  [['get', 'x'.repeat(1_025)], /at most 1024/],
  [['get', 'a', '--frob'], /unknown option '--frob'/],
  [['get', 'a', '--node', 'ftp://x'], /http:\/\/127.0.0.1:7070/],
  [['get', 'a', '--node', 'nonsense'], /http:\/\/127.0.0.1:7070/],
  [['get', 'a', '--payload', 'hello'], /Write '"hello"' for a string/],
  [['put', 'a'], /nothing to put/],
  [['put', 'a', '--value', 'hello'], /Write '"hello"' for a string/],
  [['put', 'a', '--value', '{a: 1}'], /not JSON/],
  [['put', 'a', '--value', '1', '--value-file', 'x'], /cannot be used with/],
  [['put', 'a', '--value', '1', '--ttl', 'soon'], /8h/],
  [['put', 'a', '--value', '1', '--n', '0'], /from 1 to 20/],
  [['put', 'a', '--value', '1', '--w', '1.5'], /from 1 to 20/],
  [['put', 'a', '--value', '1', '--context', 'mine'], /context/],
  [['start', '--http', '7070'], /HOST:PORT/],
  [['start', '--http', '127.0.0.1:70000'], /HOST:PORT/],
  [['start', '--r', '4'], /R is 4/],
  [['start', '--placement', 'star'], /xor, ring/],
  [['start', '--weight', '0'], /from 1 to 1000/],
  [['leave', 'a', 'b'], /too many arguments/],
  [['leave', 'a', '--self'], /either a member or --self/],
  [['leave', ''], /It is empty/],
  [['repair'], /either a key or --all/],
  [['hints', 'a'], /too many arguments/],
  [['repair', 'a', '--all'], /either a key or --all/],
  [['start', '--workers', '0'], /from 1 to 64/],
  [['start', '--handler-percent', '0'], /from 1 to 6400/],
  [['start', '--object-cpu', '1s'], /from 1 to 3840000/],
  [['deploy', 'tally'], /missing required argument 'file'/],
  [['deploy', GREETING], /for a single object write: halley deploy KEY/],
  [['deploy', 'a', GREETING, '--percent', '5'], /'--percent' is for a class/],
  [['deploy', 'a.ts', '--percent', '0'], /from 1 to 100/],
  [['call', 'a/b', 'c', 'd'], /the name of a class/],
  [['call', 'a', 'b', 'c', '1', '{x'], /argument 2 of the method/],
  [['dev', GREETING, '--port', '0'], /exports no class/],
  [['dev', import.meta.dirname], /has "export default class"/],
  [['try'], /missing required argument 'file'/],
  [['try', GREETING, '--event', 'frob'], /get, put/],
  [['try', GREETING, '--state', '5'], /JSON object/],
  [['demo', '--nodes', '1'], /from 4 to 20/],
  [['start', '--allow-origin', '*'], /needs --tokens/],
  [['get', 'a', '—json'], /—json begins with a long dash: write --json/],
  [['put', 'a', '–value', '1'], /write --value/]
]

test('wrong usage ends with exit code 2 and one line that says what is wrong', async () => {
  for (const [args, says] of WRONG) {
    const { code, out, err } = await captured(...args)
    assert.equal(code, 2, args.join(' '))
    assert.match(err, says)
    assert.equal(err.split('\n').length, 1, err)
    assert.equal(out, '')
  }
})

test('choices are accepted in any letter case', async () => {
  assert.match((await captured('try', GREETING, '--event', 'Put')).out, /^put of /)
})

test('a shell script may have Windows line ends', async () => {
  assert.equal((await captured('try', `${GREETING}\r`)).code, 0)
  assert.equal(JSON.parse((await captured('try', GREETING, '--json\r')).out).decision, 'keep')
})

test('without a command, the program shows its help and exits with 2', async () => {
  const { code, err } = await captured()
  assert.equal(code, 2)
  assert.match(err, /^Usage: halley/)
})

const COMMANDS = [
  'demo',
  'start',
  'put',
  'get',
  'delete',
  'call',
  ...['list', 'status', 'instances', 'pause', 'resume', 'rollback', 'remove'].map(
    (name) => `class ${name}`
  ),
  'inspect',
  'try',
  'lookup',
  'peers',
  'status',
  'ring',
  'keygen',
  'sign',
  'leave',
  'repair',
  'compact'
]

test('every command has help with an example, and --json', async () => {
  for (const command of COMMANDS) {
    const { code, out } = await captured(...command.split(' '), '--help')
    assert.equal(code, 0, command)
    assert.match(out, new RegExp(`Examples?:\n {2}\\$ halley ${command}`))
    assert.match(out, /--json/)
  }
  assert.equal((await captured('--help')).code, 0)
})

test('the help lists all commands, and all flags of start, in groups', async () => {
  const groupsOf = async (...args: string[]) => {
    const { out } = await captured(...args, '--help')
    const groups = [...out.matchAll(/^(\w.*):\n((?: .*\n?)+)/gm)]
    return new Map<string | undefined, string[]>(
      groups.map(([, heading, text = '']) => [heading, text.match(/(?<=^ {2})[\w-]+/gm) ?? []])
    )
  }
  const [commands, flags] = [await groupsOf(), await groupsOf('start')]
  assert.ok(commands.get('Back up')?.includes('restore'))
  assert.ok(flags.get('Network')?.includes('--announce'))
  assert.ok(flags.get('BitTorrent')?.includes('--announce-rate'))
  // Commander has these headings for whatever is in no group.
  assert.equal(commands.get('Commands'), undefined)
  assert.deepEqual(flags.get('Options'), ['-h'], 'FLAG_GROUPS in start.ts lacks a flag')
})

test('the list of commands has one sentence for each, and the help of a command has all', async () => {
  assert.doesNotMatch((await captured('--help')).out, /exit\s+code/)
  assert.match((await captured('call', '--help')).out, /exit\s+code/)
})

const FAILING: readonly (readonly [args: string[], code: string])[] = [
  [['get', 'a', '--node', 'http://127.0.0.1:1'], 'NODE_UNREACHABLE'],
  [['put', 'a', '--code', '/nowhere'], 'FILE_UNREADABLE'],
  [['put', 'a', '--value-file', '/'], 'FILE_UNREADABLE'],
  [['put', 'a', '--value-file', GREETING], 'VALUE_INVALID'],
  [['try', '/nowhere'], 'FILE_UNREADABLE'],
  [['start', '--weight', '2'], 'PLACEMENT_INVALID']
]

test('failures end with exit code 1 and one line on stderr, which is JSON with --json', async () => {
  for (const [args, code] of FAILING) {
    const plain = await captured(...args)
    assert.equal(plain.code, 1, args.join(' '))
    assert.match(plain.err, new RegExp(`^halley: [^\n]+ \\(${code}\\)$`))
    const json = await captured(...args, '--json')
    assert.equal(json.code, 1)
    assert.equal(JSON.parse(json.err).error.code, code)
    assert.equal(json.out, '')
  }
})
