// Names a client's program, for the operator's statistics. It is recognized by the first three
// bytes of the peer id (BEP 20), or by the field `v` of a DHT query. Clients can send anything
// there, so only the names in this table are reported, and the rest as "other".
const PREFIXES: Readonly<Record<string, readonly string[]>> = {
  aria2: ['A2-'],
  BiglyBT: ['-BI'],
  BitComet: ['-BC', 'exb'],
  BitTorrent: ['-BT', '-BW', 'M6-', 'M7-'],
  Deluge: ['-DE'],
  'Free Download Manager': ['-FD'],
  FrostWire: ['-FW'],
  KTorrent: ['-KT'],
  libtorrent: ['-LT'],
  MediaGet: ['-MG'],
  PicoTorrent: ['-PI'],
  qBittorrent: ['-qB'],
  rqbit: ['-rQ'],
  rtorrent: ['-lt'],
  Tixati: ['TIX'],
  Transmission: ['-TR'],
  Tribler: ['-TL'],
  µTorrent: ['-UT', '-UM', '-UW'],
  Vuze: ['-AZ'],
  WebTorrent: ['-WW', '-WD'],
  Xunlei: ['-XL', '-SD']
}

const DASH = 0x2d

const NAMES = new Map(
  Object.entries(PREFIXES).flatMap(([name, prefixes]) =>
    prefixes.map((prefix) => [codeAt(Buffer.from(prefix), 0), name] as const)
  )
)

/** @param bytes have the peer id at the offset `at` */
export function programOf(bytes: ArrayLike<number>, at = 0): string {
  return NAMES.get(codeAt(bytes, at)) ?? 'other'
}

/**
 * The program of a DHT node. `v` begins with two letters (BEP 5), which the program's peer ids have
 * after or before a dash.
 */
export function programOfNode(version: Uint8Array | undefined): string | undefined {
  if (version === undefined) return undefined
  const [first = 0, second = 0] = version
  return NAMES.get(codeAt([DASH, first, second], 0)) ?? programOf([first, second, DASH])
}

function codeAt(bytes: ArrayLike<number>, at: number): number {
  return (bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!
}
