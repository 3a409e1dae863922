// The operator's routes for the BitTorrent trackers of the whole network. See
// docs/more/bittorrent.md.
import type { Call, Route } from '../call.ts'
import { GatewayError } from '../errors/errors.ts'
import type { Advice } from '../monitoring/warnings.ts'
import { readListsBody } from '../parsing/large-bodies.ts'
import { invalid, readProperties } from '../parsing/read-request.ts'
import type { RouteDescription } from './description.ts'
import { jsonRoute } from './json-route.ts'

type Input = Readonly<Record<string, unknown>>

interface Paging {
  readonly after?: string | undefined
  readonly limit: number
}

/** What a node's BitTorrent gateway offers. It checks the input itself. */
export interface TrackerControl {
  warnings(): readonly Advice[]
  overview(): Promise<object>
  busiest(limit: number): Promise<object>
  listSwarms(paging: Paging): Promise<object>
  countSwarms(hashes: readonly string[]): Promise<object>
  listPeers(infoHash: string, paging: Paging): Promise<object>
  announcements(): object
  configure(settings: Input): Promise<object>
  deploy(code: unknown): Promise<object>
  removeObject(): Promise<object>
  listHashes(list: string, paging: Paging): Promise<object>
  replaceList(list: string, hashes: unknown): Promise<object>
  changeList(list: string, changes: Input): Promise<object>
  listKeys(paging: Paging): Promise<object>
  addKey(wanted: Input): Promise<object>
  showKey(key: string): Promise<object>
  revokeKey(key: string): Promise<object>
  readFeed(paging: Paging): Promise<object>
}

/** Two million info-hashes as a JSON list, or a million with a name after each. */
const LIST_LIMIT = { bytes: 96 * 1_024 * 1_024, values: 4 * 1_024 * 1_024 }
const MAX_LIMIT = 10_000

const URL = 'http://127.0.0.1:7070/v1/tracker'
const JSON_BODY = "-H 'content-type: application/json' -d"
const HASH = '08ada5a7a6183aae1e09d831df6748d566095a10'
const ERRORS = ['TRACKER_ABSENT'] as const
const OPERATORS_READ = { right: 'operate', errors: ERRORS } as const
const WRITTEN = {
  200: 'the change is durable, and in effect at this gateway. The others follow within moments'
}

const SETTINGS = {
  interval:
    'seconds between the announcements of a client, up to a day; when it is set, also a duration such as `15m`. Default: 1,800',
  private: '`true`: clients need a key',
  allowedOnly: '`true`: only the torrents of the allow list are served',
  joinDht: '`true`: the DHT serves the trackers’ swarms. Not with `private`',
  fullScrape: '`true`: a scrape without an info-hash lists all swarms',
  varyInterval:
    '`true`: each interval is up to a tenth shorter or longer, at random. A response omits it while it is off'
}
const LIST = { list: '`allow` or `deny`' }
const LINES = 'a list of info-hashes or magnet links, or a string with one on each line'
const COUNT = {
  count: 'how many info-hashes the list has now',
  denied:
    'for `allow`: how many of the given ones stay refused because they are on the deny list, if any'
}
const PAGE = {
  after: 'the `next` of the previous page. Default: from the start',
  limit: 'maximum length of the page, 1 to 10,000. Default: 1,000'
}
const NEXT = 'present if there may be more'
const OBJECT = { object: 'SHA-256 of the deployed tracker object, if there is one' }
const PASSKEY = { passkey: 'the key' }
const KEY = {
  key: 'the key',
  state: '`valid`, `expired` or `revoked`',
  expiresAt: 'milliseconds since 1970. Absent if it does not expire',
  uploaded: 'bytes that its clients have reported, at all gateways',
  downloaded: 'the same for downloads'
}

const OVERVIEW: RouteDescription = {
  does: 'Shows the swarms and the policy of the network’s [BitTorrent trackers](../more/bittorrent.md).',
  right: 'monitor',
  answer: {
    running: 'whether this node has `--tracker` or `--bittorrent`. If not, the rest is absent',
    swarms: 'how many swarms have peers, without those in objects, such as the DHT’s',
    seeds: 'how many seeds they have',
    leechers: 'how many leechers they have',
    settings: 'as in `POST /v1/tracker/settings`',
    allowed: 'length of the allow list',
    denied: 'length of the deny list',
    keys: 'how many keys are valid',
    ...OBJECT
  }
}

const SWARMS: RouteDescription = {
  does: 'Lists [swarms](../more/bittorrent.md#watching-it) of the trackers and of the DHT: those with the most peers, all of them, or given ones.',
  ...OPERATORS_READ,
  query: {
    all: '`true`: all swarms, a page at a time, in an order that does not depend on their peers',
    after: 'the `next` of the previous page. It implies `all`',
    limit: 'maximum length of the list, 1 to 10,000. Default: 20, or 1,000 with `all`',
    infoHash:
      'up to 100 info-hashes in hex, separated by commas: only these, also if they have no peers. Not with the other parameters'
  },
  answer: {
    swarms:
      'a list. Each item has `infoHash`, `seeds`, `leechers`, `completed` downloads, and its `source`, which is `tracker` or `dht`. A torrent may have one of each. With `infoHash`, a torrent that the policy refuses has `refused`: `denied` or `not allowed`',
    next: 'with `all`: present if there may be more, even if this page is short or empty',
    partial:
      '`true` if swarms in objects may be missing: with `all` because nodes did not answer, and otherwise because not all were ranked'
  }
}

const PEERS: RouteDescription = {
  does: 'Lists the peers of a swarm at the trackers and in the DHT, a page at a time.',
  ...OPERATORS_READ,
  path: { infoHash: 'in hex' },
  query: PAGE,
  answer: {
    peers:
      'a list. Each item has its `source`, `seed`, and unless it is a browser, `ip` and `port`. Where they are known, it has `client`, the percent-encoded `peerId`, and `announcedAt` in milliseconds since 1970',
    next: NEXT
  },
  example: `${URL}/swarms/${HASH}/peers`
}

const ANNOUNCEMENTS: RouteDescription = {
  does: 'Counts the announcements that this gateway has accepted in the last hour, or since its start.',
  right: 'monitor',
  answer: {
    intervalMs: 'the length of an interval',
    at: 'the start of each interval, in milliseconds since 1970. The last one has not ended',
    protocols: 'for `http`, `udp`, `websocket` and `dht`, a list with the count of each interval',
    ipVersions: 'the same for `IPv4` and `IPv6`',
    clients:
      'the same for each program that has announced, such as `qBittorrent`, the most frequent first. `other` has unfamiliar peer ids, and `unknown` the clients of the DHT, which send none'
  },
  errors: ['TRACKER_ABSENT']
}

const CONFIGURE: RouteDescription = {
  does: 'Changes settings of all trackers. Those that are not named stay as they are.',
  right: 'operate',
  body: SETTINGS,
  statuses: WRITTEN,
  answer: SETTINGS,
  errors: [...ERRORS, 'DURATION_INVALID'],
  example: `-X POST ${URL}/settings ${JSON_BODY} '{"interval": "15m"}'`
}

const DEPLOY: RouteDescription = {
  does: 'Deploys a [tracker object](../more/tracker-objects.md) to all gateways and swarms.',
  right: 'operate',
  body: { code: 'JavaScript, up to 256 KiB' },
  statuses: WRITTEN,
  answer: OBJECT,
  errors: [...ERRORS, 'CODE_INVALID'],
  example: `-X PUT ${URL}/object ${JSON_BODY} '{"code": "export default { perClient: true, onGet: ({ payload }) => payload.peers }"}'`
}

const REMOVE_OBJECT: RouteDescription = {
  does: 'Removes the deployed tracker object. Each gateway returns to what its flags say.',
  right: 'operate',
  statuses: WRITTEN,
  errors: ERRORS,
  example: `-X DELETE ${URL}/object`
}

const HASHES: RouteDescription = {
  does: 'Lists the allowed or the denied torrents, a page at a time.',
  ...OPERATORS_READ,
  path: LIST,
  query: PAGE,
  answer: { hashes: 'info-hashes in hex', next: NEXT },
  example: `${URL}/lists/deny`
}

const REPLACE: RouteDescription = {
  does: 'Replaces a list of torrents as a whole. The body is JSON, or the list’s file, of up to 96 MiB.',
  right: 'operate',
  bodyLimit: LIST_LIMIT,
  path: LIST,
  body: { hashes: LINES },
  assumedType: 'text/javascript',
  statuses: WRITTEN,
  answer: COUNT,
  errors: ERRORS,
  example: `-X PUT ${URL}/lists/allow --data-binary ${HASH}`
}

const CHANGE: RouteDescription = {
  does: 'Adds torrents to a list, or removes them. A denied torrent’s swarm ends.',
  right: 'operate',
  bodyLimit: LIST_LIMIT,
  path: LIST,
  body: { add: LINES, remove: 'the same' },
  statuses: WRITTEN,
  answer: COUNT,
  errors: ERRORS,
  example: `-X POST ${URL}/lists/deny ${JSON_BODY} '{"add": ["${HASH}"]}'`
}

const KEYS: RouteDescription = {
  does: 'Lists the trackers’ keys with their bytes, a page at a time.',
  ...OPERATORS_READ,
  query: PAGE,
  answer: { keys: 'each as in `GET /v1/tracker/keys/{passkey}`', next: NEXT }
}

const ADD_KEY: RouteDescription = {
  does: 'Creates a passkey for the trackers, or imports or renews a given one. It then works at every gateway.',
  right: 'operate',
  body: {
    key: 'up to 64 letters, digits, `-` and `_`. A known key keeps its bytes. Default: a random one',
    ttl: 'when it expires, such as `30d`. Default: never'
  },
  statuses: WRITTEN,
  answer: KEY,
  errors: [...ERRORS, 'DURATION_INVALID'],
  example: `-X POST ${URL}/keys ${JSON_BODY} '{"key": "k24qT2KgWFh9d5e1", "ttl": "30d"}'`
}

const SHOW_KEY: RouteDescription = {
  does: 'Shows a key of the trackers, with its bytes.',
  right: 'operate',
  path: PASSKEY,
  statuses: { 200: 'the key is known' },
  answer: KEY,
  errors: [...ERRORS, 'NOT_FOUND'],
  example: `${URL}/keys/k24qT2KgWFh9d5e1`
}

const REVOKE_KEY: RouteDescription = {
  ...SHOW_KEY,
  does: 'Revokes a key of the trackers. Its bytes are kept, and a private tracker no longer offers its peers.',
  statuses: WRITTEN,
  errors: [...ERRORS, 'NOT_FOUND'],
  example: `-X DELETE ${SHOW_KEY.example}`
}

const FEED: RouteDescription = {
  does: 'Reads the trackers’ [feed](../more/bittorrent.md#the-feed) of bytes, seeding time and completed downloads, a page at a time.',
  right: 'operate',
  query: {
    ...PAGE,
    after: 'the `position` of the last entry that you have. Default: from the oldest that is kept'
  },
  answer: {
    entries:
      'a list. Each item has `position`, `at` in milliseconds since 1970, `key`, `infoHash`, and the increases `uploaded`, `downloaded`, `seedingSeconds` and `completed`',
    next: 'the `after` of the next page, even if this one is empty'
  },
  errors: [...ERRORS, 'NO_MAJORITY']
}

/** @param control returns undefined if the node is no BitTorrent gateway */
export function trackerRoutes(control: () => TrackerControl | undefined): Route[] {
  const path = '/v1/tracker'
  const list = `${path}/lists/:list`
  const tracker = (): TrackerControl => {
    const running = control()
    if (running !== undefined) return running
    throw new GatewayError(
      'TRACKER_ABSENT',
      'this node is not a tracker; ask one that was started with --tracker'
    )
  }
  return [
    jsonRoute('GET', path, OVERVIEW, async () => {
      const figures = await control()?.overview()
      return { running: figures !== undefined, ...figures }
    }),
    jsonRoute('GET', `${path}/swarms`, SWARMS, ({ query }) => findSwarms(tracker(), query)),
    jsonRoute('GET', `${path}/swarms/:infoHash/peers`, PEERS, ({ name, query }) =>
      tracker().listPeers(name, readPaging(query))
    ),
    jsonRoute('GET', `${path}/announcements`, ANNOUNCEMENTS, () => tracker().announcements()),
    jsonRoute('POST', `${path}/settings`, CONFIGURE, ({ call }) =>
      tracker().configure(readInput(call, '{"private": true}'))
    ),
    jsonRoute('PUT', `${path}/object`, DEPLOY, ({ call }) =>
      tracker().deploy(readInput(call, '{"code": "…"}').code)
    ),
    jsonRoute('DELETE', `${path}/object`, REMOVE_OBJECT, () => tracker().removeObject()),
    jsonRoute('GET', list, HASHES, ({ name, query }) =>
      tracker().listHashes(name, readPaging(query))
    ),
    jsonRoute('PUT', list, REPLACE, ({ name, call }) =>
      tracker().replaceList(name, readHashes(call))
    ),
    jsonRoute('POST', list, CHANGE, ({ name, call }) =>
      tracker().changeList(
        name,
        readListsBody(call, 'this needs a JSON body, such as {"add": ["…"]}')
      )
    ),
    jsonRoute('GET', `${path}/keys`, KEYS, ({ query }) => tracker().listKeys(readPaging(query))),
    jsonRoute('POST', `${path}/keys`, ADD_KEY, ({ call }) =>
      tracker().addKey(readInput(call, '{}'))
    ),
    jsonRoute('GET', `${path}/keys/:passkey`, SHOW_KEY, ({ name }) => tracker().showKey(name)),
    jsonRoute('DELETE', `${path}/keys/:passkey`, REVOKE_KEY, ({ name }) =>
      tracker().revokeKey(name)
    ),
    jsonRoute('GET', `${path}/feed`, FEED, ({ query }) => tracker().readFeed(readPaging(query)))
  ]
}

function findSwarms(tracker: TrackerControl, query: Record<string, string>): Promise<object> {
  const { infoHash, all = 'false', after } = query
  if (infoHash !== undefined) {
    if (Object.keys(query).length > 1)
      throw invalid('"infoHash" cannot be combined with other parameters')
    return tracker.countSwarms(infoHash.split(','))
  }
  if (all !== 'true' && all !== 'false') throw invalid('"all" has to be true or false')
  if (all === 'true' || after !== undefined) return tracker.listSwarms(readPaging(query))
  return tracker.busiest(readPaging(query, 20).limit)
}

function readInput(call: Call, example: string): Input {
  return readProperties(call, `this needs a JSON body, such as ${example}`)
}

function readHashes(call: Call): unknown {
  if (call.body?.type === 'code') return call.body.text
  return readListsBody(call, 'the body is empty; to empty the list, send {"hashes": []} as JSON')
    .hashes
}

function readPaging(query: Record<string, string>, unset = 1_000): Paging {
  const { after, limit = String(unset) } = query
  if (/^[1-9]\d*$/.test(limit) && Number(limit) <= MAX_LIMIT) return { after, limit: Number(limit) }
  throw invalid(`"limit" has to be 1 to ${MAX_LIMIT}`)
}
