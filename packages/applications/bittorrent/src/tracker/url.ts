// Finds what a tracker's URL asks for, and the user's key in it. Torrents keep the URLs that they
// were made with, so the spellings of other trackers are understood:
//
//   /announce        /announce/KEY                /tracker.php/KEY/announce
//   /KEY/announce    /announce.php?passkey=KEY    udp://host/KEY
//
// Any other path is an announcement if its query is one, because opentracker also takes `/` and
// `/a`.

export interface TrackerUrl {
  readonly action: 'announce' | 'scrape' | undefined
  readonly passkey: string | undefined
  /** The part after the question mark. */
  readonly query: string
}

const ACTION = /^(announce|scrape)(?:\.[a-z]+)?$/i
// In the order of precedence: Gazelle's links have the passkey as `torrent_pass`, beside an
// `authkey`. Some clients append their parameters with a second question mark.
const PARAMETERS = ['passkey', 'torrent_pass', 'pid', 'pk', 'authkey'].map(
  (name) => new RegExp(`(?:^|&)${name}=([^&?]+)`)
)

/** @param url path and query */
export function parseUrl(url: string): TrackerUrl {
  const mark = url.indexOf('?')
  const query = mark < 0 ? '' : url.slice(mark + 1)
  const segments = (mark < 0 ? url : url.slice(0, mark))
    .split('/')
    .filter((segment) => segment !== '')
  const at = segments.findLastIndex((segment) => ACTION.test(segment))
  const named = ACTION.exec(segments[at] ?? '')?.[1]?.toLowerCase() as TrackerUrl['action']
  const action = named ?? (/(?:^|&)peer_id=/.test(query) ? 'announce' : undefined)
  // The key is the segment after the action, or else the one before. In a path without an action,
  // it is the last one.
  const inPath = at < 0 ? segments.at(-1) : (segments[at + 1] ?? segments[at - 1])
  return {
    action,
    passkey: PARAMETERS.find((one) => one.test(query))?.exec(query)?.[1] ?? inPath,
    query: query.replace('?info_hash=', '&info_hash=')
  }
}
