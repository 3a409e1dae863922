// Sends the same requests to `halley serve topics` and to `ntfy serve`, and compares the answers.
// examples/topics/README.md lists the known differences.
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { eventually } from '../../../support/wait.ts'
import { nameOf } from '../hosts.ts'
import { compare, type Scene } from './scene.ts'

const NTFY = `${nameOf(9)}:8101`
/** The two servers read their clocks at different moments. */
const TOLERANCE_S = 60

type Asked = readonly [
  line: string,
  body?: string | Buffer<ArrayBuffer>,
  headers?: Record<string, string>
]

const post = (headers: Record<string, string>, body: Asked[1] = 'x'): Asked => [
  'POST /same',
  body,
  headers
]
const json = (fields: object): Asked => ['POST /', JSON.stringify({ topic: 'same', ...fields })]
const utf8 = (text: string) => Buffer.from(text).toString('latin1')
const PNG = Buffer.from('89504e470d0a1a0a0000000d49484452', 'hex')
const SITE = 'https://a.example'

const REQUESTS: readonly Asked[] = [
  ...[
    'plain',
    '',
    ' \n',
    '  two\nlines\n',
    'Grüße 🎉',
    'x'.repeat(4_095),
    '"'.repeat(4_000),
    '\x1b[1m'.repeat(500)
  ].map((body) => post({}, body)),
  ['PUT /same', 'by PUT'],
  ['GET /same/publish?message=a%5Cnb&t=Title&p=4&tags=a,b'],
  ['GET /same/trigger'],
  ['POST /same?Title=capitals&PRIO=1', 'x'],
  ['POST /same?title=query', 'x', { title: 'header' }],
  ['POST /same/publish', 'x'],
  post({ message: 'header' }, 'body'),
  ...[utf8('Grüße'), '=?UTF-8?B?w7w=?=', '=?utf-8?q?a_=C3=BC?=', '=?ISO-8859-1?Q?=FC?='].map(
    (title) => post({ title })
  ),
  ...['1', '3', 'default', 'URGENT', '0', '6', 'loud', 'u=1, i'].map((priority) =>
    post({ priority })
  ),
  ...['a, b', 'a,,b,', utf8('ü')].map((tags) => post({ tags })),
  post({ click: 'mailto:ann@a.example', icon: `${SITE}/icon.png`, firebase: 'no' }),
  post({ icon: 'icon.png' }),
  post({ markdown: 'yes' }),
  post({ 'content-type': 'text/markdown' }),
  ...['no', 'yes', 'never'].map((cache) => post({ cache })),
  post({ 'x-sequence-id': 'job' }),
  post({ 'x-sequence-id': 'a b' }),
  ['POST /same/job', 'replaces'],
  ['PUT /same/job/clear'],
  ['DELETE /same/job'],

  ...[
    '30m',
    '1h30m',
    '1.5h',
    '2 days',
    '3 hours',
    'in 20 minutes',
    '45 mins',
    'tomorrow, 10am',
    'Tomorrow 3:30pm',
    'tomorrow',
    '5s',
    '4d',
    '1',
    'soon'
  ].map((delay): Asked => ['POST /scheduled', delay, { delay }]),
  post({ delay: '1h', cache: 'no' }),
  post({ delay: '4h', filename: 'late.txt' }),

  ...[
    `view, Open, ${SITE}, clear=true; http, Close, ${SITE}, method=put, headers.X-A=b c, body=text`,
    `action=VIEW, label="Open; now, \\"please\\"", url=${SITE}/?a=b`,
    `view, It's open, ${SITE}`,
    `http, 'Say "hi"', ${SITE}, body='{"a": 1, "b": 2}', Clear=no;`,
    'broadcast, Photo, intent=a.b, extras.cmd=pic',
    'copy, Copy, 1234',
    'copy, Copy',
    'broadcast, Photo, third',
    'view, Open',
    `view, , ${SITE}`,
    `view, Open, ${SITE}, colour=red`,
    `view, Open, ${SITE}, clear=perhaps`,
    `view, "Open, ${SITE}`,
    `http, Get, ${SITE}, method=GET, body=x`,
    'dance, Now',
    'broadcast, 1; broadcast, 2; broadcast, 3; broadcast, 4',
    JSON.stringify([
      { action: 'HTTP', label: 'A', url: SITE, method: 'put', id: 'mine', unknown: 1 }
    ]),
    JSON.stringify([{ action: 'view', label: 'A', url: SITE, clear: 'yes' }])
  ].map((actions) => post({ actions })),

  ...[`${SITE}/a/b%20c.apk?d=e`, `${SITE}/folder/`, SITE, 'ftp://a.example/b'].map((attach) =>
    post({ attach }, '')
  ),
  post({ attach: `${SITE}/b`, filename: 'c.jpg' }),
  post({ attach: SITE }, Buffer.from([255])),
  ...[PNG, Buffer.from([255, 0]), 'x'.repeat(5_000), Buffer.from('%PDF-1.4\n\xff', 'latin1')].map(
    (body) => post({}, body)
  ),
  ...['picture.png', 'picture', 'picture.txt', 'program.apk'].map((filename) =>
    post({ filename, message: 'see' }, PNG)
  ),
  post({ filename: utf8('Grüße "1".txt') }),
  ['GET /file/absent.txt'],

  ['GET /upSame?up=1'],
  ['POST /upSame?up=1', ' text \n'],
  ['POST /upSame?up=1', ''],
  ['POST /upSame', Buffer.alloc(4_096, 255), { 'content-encoding': 'aes128gcm' }],

  json({
    message: 'all',
    title: 'T',
    tags: ['a', 'b'],
    priority: 4,
    click: SITE,
    markdown: true,
    unknown: 1
  }),
  json({ message: 'a\\nb', title: '=?UTF-8?B?w7w=?=', priority: 0, tags: [], actions: [] }),
  json({
    actions: [{ action: 'view', label: 'A', url: SITE }],
    attach: `${SITE}/a`,
    filename: 'b'
  }),
  json({ message: null, title: null, actions: null, sequence_id: 'json' }),
  json({ topic: 'scheduled', delay: '10m' }),
  ...[{ topic: 'a b' }, { priority: 9 }, { title: {} }, { message: 1 }].map(json),
  ['POST /', '{"topic": "same"}', { title: 'header' }],
  ['POST /', '{'],
  ['POST /', ''],

  post({ email: 'ann@a.example' }),
  post({ call: '+12223334444' }),
  ...['/a b', '/a,b', `/${'x'.repeat(65)}`, '/same/', '/same/a/b'].map(
    (path): Asked => [`POST ${path}`, 'x']
  ),
  ...[
    'DELETE /same',
    'PATCH /same',
    'OPTIONS /same',
    'GET /same/auth',
    'GET /v1/health',
    'GET /same/ws'
  ].map((line): Asked => [line]),

  ['POST /polled', 'one', { title: 'T', tags: 'a,b', priority: 'high' }],
  ['POST /polled', 'two\nlines'],
  ['POST /polled', 'passing', { cache: 'no' }],
  ['DELETE /polled/gone'],
  ['POST /polled', 'later', { in: '1h' }],
  ...[
    '',
    'since=all',
    'since=none',
    'since=latest',
    'since=10m',
    'since=100000',
    'since=yesterday',
    'since=unknownId123',
    'sched=1',
    'title=T',
    'tags=b,a',
    'tags=c',
    'priority=3,5',
    'priority=loud',
    'message=one',
    'Title=T'
  ].map((query): Asked => [`GET /polled/json?poll=1&${query}`]),
  ...['polled/raw', 'polled/sse', 'polled,nothing/json', 'nothing/json', 'polled/xml'].map(
    (path): Asked => [`GET /${path}?poll=1`]
  ),
  ['GET /polled/json', undefined, { poll: 'true', 'x-tags': 'a' }]
] as readonly Asked[]

export async function compareWithNtfy(scene: Scene): Promise<void> {
  const files = [
    '--base-url',
    `http://${NTFY}`,
    '--attachment-cache-dir',
    join(scene.folder, 'attachments')
  ]
  const settings = ['--config', scene.write('server.yml', 'visitor-request-limit-burst: 10000')]
  scene.start('ntfy', 'serve', '--listen-http', NTFY, ...files, ...settings)
  await eventually(() => fetch(`http://${NTFY}/v1/health`))
  const answers: [string, unknown, unknown][] = []
  for (const asked of REQUESTS) {
    const [ours, theirs] = await Promise.all([
      ask(scene.url(1, ''), asked),
      ask(`http://${NTFY}`, asked)
    ])
    const isNear = (time: number, at: number) =>
      Math.abs(time - (theirs.times[at] ?? 0)) < TOLERANCE_S
    if (ours.times.length === theirs.times.length && ours.times.every(isNear))
      ours.times = theirs.times
    const [line, body = '', headers = {}] = asked
    answers.push([
      `${line} ${JSON.stringify(headers)} ${JSON.stringify(`${body}`.slice(0, 120))}`,
      ours,
      theirs
    ])
  }
  compare('ntfy serve', answers)
}

/**
 * The answer without what is free to differ: ids, the wording of errors, and the address of an
 * uploaded file, which is fetched instead.
 */
async function ask(origin: string, [line, body, headers = {}]: Asked) {
  const [method = '', path] = line.split(/ (.*)/)
  const response = await fetch(origin + path, { method, headers, body: body ?? null })
  const text = await response.text()
  const [times, urls] = [[] as number[], [] as string[]]
  const plain = (name: string, value: unknown) => {
    if (name === 'time' || name === 'expires') return times.push(value as number) && 'a time'
    if (name === 'url' && `${value}`.startsWith(origin)) return urls.push(`${value}`) && 'an upload'
    if (name === 'link') return undefined
    return name === 'id' || name === 'error' ? typeof value : value
  }
  // Only Halley gives server-sent events an id, so that a browser resumes by itself.
  const lines = text.split('\n').filter((one) => !one.startsWith('id: '))
  const events = lines.map((one) =>
    /^(data: )?\{/.test(one) ? JSON.parse(one.replace(/^data: /, ''), plain) : one
  )
  const files = await Promise.all(urls.map(download))
  const [type, cors] = ['content-type', 'access-control-allow-origin'].map((name) =>
    response.headers.get(name)
  )
  return { status: response.status, type, cors, events, files, times }
}

async function download(url: string) {
  const response = await fetch(url)
  const hash = createHash('sha256')
    .update(await response.bytes())
    .digest('hex')
    .slice(0, 8)
  // ntfy sends a name as bytes of UTF-8, and Halley as RFC 6266 says.
  const disposition = response.headers.get('content-disposition') ?? ''
  const [, quoted = '""', encoded] =
    /^attachment; filename=(".*")(?:; filename\*=UTF-8''(.*))?$/.exec(disposition) ?? []
  const name = encoded
    ? decodeURIComponent(encoded)
    : JSON.parse(Buffer.from(quoted, 'latin1').toString())
  return { status: response.status, type: response.headers.get('content-type'), name, hash }
}
