// Finds out whether this process should keep running when its terminal closes, which sends SIGHUP.
// `nohup` asks for that by ignoring the signal, but Node resets all signals when it starts. So one
// of these signs decides:
//
//   - The environment variable `_`, which bash, zsh and ksh set to the program that they started,
//     ends with `nohup`.
//   - Standard input is /dev/null, open for writing only. GNU's nohup replaces a terminal by that.
//   - The process leads a session without a terminal. Then it is a service (systemd, setsid, a
//     container), which should not end by SIGHUP.
//
// macOS has no /proc, so only the first sign works there.
const { readFileSync, readlinkSync } = process.getBuiltinModule('node:fs')

/**
 * @param {string | undefined} started the environment variable `_`
 * @param {string} proc folder in which Linux describes this process
 */
export function outlivesTerminal(started = process.env._, proc = '/proc/self') {
  if (/(^|\/)nohup$/.test(started ?? '')) return true
  try {
    // After the name, which is in brackets and may have spaces, come: state, parent, group,
    // session, terminal.
    const stat = readFileSync(`${proc}/stat`, 'utf8')
    const [, , , session, terminal] = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    if (session === stat.split(' ')[0] && terminal === '0') return true
    const access = /^flags:\s*\d*(\d)$/m.exec(readFileSync(`${proc}/fdinfo/0`, 'utf8'))?.[1]
    return Number(access) % 4 === WRITE_ONLY && readlinkSync(`${proc}/fd/0`) === '/dev/null'
  } catch {
    return false
  }
}

const WRITE_ONLY = 1
