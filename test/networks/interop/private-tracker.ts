// Two libtorrent clients exchange a file through a private tracker, each with its key and at
// another gateway: the seeder by UDP (BEP 41), the leecher by HTTP. Afterwards the tracker must
// have credited the file's size to each key, as upload and as download.
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Internet, ip4 } from '../../support/internet.ts'
import { Programs } from '../../support/program.ts'
import { eventually } from '../../support/wait.ts'
import { PYTHON } from './clients.ts'
import type { Network } from './gateways.ts'
import { addHosts } from './hosts.ts'
import { makeTorrent } from './torrent.ts'

const CLIENTS = `
import sys, time, libtorrent as lt
def start(torrent, folder, ip, tracker):
    session = lt.session({'listen_interfaces': ip + ':7001', 'outgoing_interfaces': ip, 'enable_dht': False, 'dht_bootstrap_nodes': '',
                          'enable_lsd': False, 'enable_upnp': False, 'enable_natpmp': False})
    return session, session.add_torrent({'ti': lt.torrent_info(torrent), 'save_path': folder, 'trackers': [tracker]})
def wait(handle, condition):
    deadline = time.time() + 45
    while not condition(handle.status()):
        if time.time() > deadline: sys.exit(str(handle.trackers()))
        time.sleep(0.1)
torrent = sys.argv[1]
one, seeder = start(torrent, *sys.argv[2:5])
wait(seeder, lambda status: status.num_complete == 1)
two, leecher = start(torrent, *sys.argv[5:8])
wait(leecher, lambda status: status.is_seeding)
wait(seeder, lambda status: status.total_payload_upload > 0 and status.num_peers == 0)
for handle in seeder, leecher:
    handle.unset_flags(lt.torrent_flags.auto_managed)
    handle.pause()
print('stopped', flush=True)
sys.stdin.read()
`

/** @throws Error if the file does not arrive, or is not credited */
export async function runPrivateTracker(
  { trackers, admin }: Network,
  internet: Internet
): Promise<void> {
  addHosts(internet, [17, 18])
  const folder = mkdtempSync(join(tmpdir(), 'halley-interop-'))
  const programs = new Programs()
  try {
    const { name, content, file } = makeTorrent('private', [], undefined)
    const [torrent, seeding, leeching] = ['torrent', 'seeding', 'leeching'].map((one) =>
      join(folder, one)
    ) as [string, string, string]
    for (const path of [seeding, leeching]) mkdirSync(path)
    writeFileSync(torrent, file)
    writeFileSync(join(seeding, name), content)
    const keys = [(await admin.addKey({})).key, (await admin.addKey({})).key]
    await admin.configure({ private: true })
    const seeder = [seeding, ip4(17), `udp://${trackers[0]}/${keys[0]}/announce`]
    const leecher = [leeching, ip4(18), `http://${trackers[2]}/announce.php?passkey=${keys[1]}`]
    await programs.start(PYTHON, ['-c', CLIENTS, torrent, ...seeder, ...leecher]).says('stopped')
    await eventually(async () => {
      const views = await Promise.all(keys.map((key) => admin.showKey(key)))
      assert.deepEqual(
        views.flatMap(({ uploaded, downloaded }) => [uploaded, downloaded]),
        [content.length, 0, 0, content.length]
      )
    })
    console.log(
      `libtorrent with keys, by UDP and HTTP: ${content.length} bytes are credited to each`
    )
  } finally {
    await programs.stop()
    rmSync(folder, { recursive: true, force: true })
  }
}
