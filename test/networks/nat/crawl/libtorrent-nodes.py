# Runs DHT nodes of libtorrent for machines.ts, which describes the commands. Their rate limits are
# libtorrent's defaults.
import json, sys, tempfile, time
import libtorrent as lt

sessions, states = {}, {}


def id_of(session):
    while not (ids := session.save_state().get(b'dht state', {}).get(b'node-id')):
        time.sleep(0.01)
    return ids[0][:20]


def start(name, ip, port):
    session = sessions[name] = lt.session({
        'listen_interfaces': f'{ip}:{port}', 'dht_bootstrap_nodes': '', 'enable_dht': False,
        'enable_lsd': False, 'enable_upnp': False, 'enable_natpmp': False,
        # All nodes are in one /24.
        'dht_restrict_routing_ips': False, 'dht_restrict_search_ips': False})
    if name in states:
        session.load_state({b'dht state': states[name]})
    session.apply_settings({'enable_dht': True})
    id_of(session)
    return f'{ip}:{port}'


def stop(name):
    states[name] = sessions.pop(name).save_state()[b'dht state']


def meet(name, addresses):
    for address in addresses:
        ip, port = address.split(':')
        sessions[name].add_dht_node((ip, int(port)))


def tell(name):
    session = sessions[name]
    own = id_of(session)
    session.dht_live_nodes(lt.sha1_hash(own))
    while True:
        for alert in session.pop_alerts():
            if isinstance(alert, lt.dht_live_nodes_alert):
                return [own.hex(), [str(node['nid']) for node in alert.nodes]]
        time.sleep(0.002)


def seek(name, info_hash):
    torrent = lt.parse_magnet_uri(f'magnet:?xt=urn:btih:{info_hash}')
    torrent.save_path = tempfile.gettempdir()
    sessions[name].add_torrent(torrent).force_dht_announce()


def peers(name, info_hash):
    session = sessions[name]
    session.apply_settings({'alert_mask': lt.alert.category_t.dht_operation_notification})
    session.dht_get_peers(lt.sha1_hash(bytes.fromhex(info_hash)))
    time.sleep(3)
    replies = [alert for alert in session.pop_alerts() if isinstance(alert, lt.dht_get_peers_reply_alert)]
    return [f'{ip}:{port}' for reply in replies for ip, port in reply.peers()]


for line in sys.stdin:
    command, *args = json.loads(line)
    print(json.dumps(globals()[command](*args)), flush=True)
