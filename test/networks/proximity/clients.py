# Starts a client of libtorrent for each line of input, and reports whom it dials. An empty line
# ends them all. Each has its own process, because libtorrent shares the connection ids of UDP
# trackers within one.
import json, os, signal, sys, time
import libtorrent as lt


def run(ip, magnet='', dht='', node=''):
    # All regions share a link here, so local discovery would find everybody. What chooses and dials
    # peers keeps its defaults.
    session = lt.session({
        'listen_interfaces': f'{ip}:6881', 'outgoing_interfaces': ip, 'enable_dht': bool(dht or node), 'dht_bootstrap_nodes': dht,
        'announce_to_all_tiers': True, 'announce_to_all_trackers': True,
        'enable_lsd': False, 'enable_upnp': False, 'enable_natpmp': False, 'alert_mask': lt.alert_category.connect})
    while (dht or node) and not session.is_dht_running():
        time.sleep(0.1)
    if node:
        session.add_dht_node((node, 6881))
    if magnet:
        time.sleep(1 if dht else 0)
        torrent = lt.parse_magnet_uri(magnet)
        # Nobody has the torrent's files, so nothing is written.
        torrent.save_path = '.'
        # The queue of torrents would start it a second later.
        torrent.flags &= ~(lt.torrent_flags.auto_managed | lt.torrent_flags.paused)
        session.add_torrent(torrent)
    dialled = set()
    while len(dialled - {ip}) < 5:
        time.sleep(0.5)
        for alert in session.pop_alerts():
            if isinstance(alert, lt.peer_connect_alert) and 'incoming' not in alert.message():
                os.write(1, f'{ip} {alert.endpoint[0]}\n'.encode())
                dialled.add(alert.endpoint[0])
    # Further connections would only cost CPU.
    session.apply_settings({'connection_speed': 0})
    signal.pause()


children = []
for line in sys.stdin:
    if not line.strip():
        while children:
            os.kill(children[-1], signal.SIGKILL)
            os.waitpid(children.pop(), 0)
    elif child := os.fork():
        children.append(child)
    else:
        run(**json.loads(line))
