// @halley/bittorrent: a Mainline DHT node and BitTorrent trackers that keep their swarms in Halley.
export type { KeyView, Overview } from './admin.ts'
export type { FeedEntry, FeedPage } from './feed/feed.ts'
export { joinGatewayList } from './gateway-list.ts'
export type { AnnouncementsView } from './inspect/announcements.ts'
export type { PeersPage } from './inspect/inspector.ts'
export type { SwarmsPage } from './inspect/listing.ts'
export { HalleyItems } from './items/halley-items.ts'
export {
  type Mainline,
  type MainlineOptions,
  startMainline,
  type Transport
} from './mainline/start.ts'
export { type MainlineWalker, walkMainline } from './mainline/walk.ts'
export { HashList } from './policy/hash-list.ts'
export type { Settings } from './policy/rules.ts'
export { infoHashesOf } from './policy/torrent-file.ts'
export { type Bittorrent, type BittorrentOptions, startBittorrent } from './start.ts'
export { SwarmKeeper } from './swarm/keeper.ts'
