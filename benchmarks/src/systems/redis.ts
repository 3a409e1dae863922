// Benchmark adapter for Redis: one server, and a client in another process with one connection. The
// append-only file is synced before a put is acknowledged.
import { once } from 'node:events'
import { mkdir } from 'node:fs/promises'
import { connect } from 'node:net'
import { freePort, Program } from '../../../test/support/program.ts'
import { absent, type Start } from './system.ts'

export const start: Start = async ({ data }) => {
  await mkdir(data, { recursive: true })
  const port = await freePort()
  const place = ['--bind', '127.0.0.1', '--port', String(port), '--dir', data, '--save', '']
  const durable = ['--appendonly', 'yes', '--appendfsync', 'always']
  const program = new Program('redis-server', [...place, ...durable], { stderr: 'inherit' })
  await program.says('Ready to accept connections')
  const redis = await connectRedis(port)
  return {
    addresses: [],
    pids: [program.child.pid as number],
    put: async (key, value) => void (await redis.send('SET', key, value)),
    get: async (key) => {
      const found = await redis.send('GET', key)
      if (found === null) throw absent(key)
      return found
    },
    stop: async () => {
      redis.close()
      await program.stop()
    }
  }
}

/** A pipelined connection: commands are sent at once, and replies arrive in the same order. */
async function connectRedis(port: number) {
  const socket = connect({ host: '127.0.0.1', port, noDelay: true })
  await once(socket, 'connect')
  const waiting: PromiseWithResolvers<Buffer | null>[] = []
  let rest: Buffer = Buffer.alloc(0)
  socket.on('data', (bytes: Buffer) => {
    rest = Buffer.concat([rest, bytes])
    for (let length = replyLength(rest); length !== undefined; length = replyLength(rest)) {
      const [reply, asked] = [rest.subarray(0, length), waiting.shift()]
      rest = rest.subarray(length)
      const head = reply.toString('latin1', 0, reply.indexOf('\r\n'))
      if (head.startsWith('-')) asked?.reject(new Error(head.slice(1)))
      else asked?.resolve(head === '$-1' ? null : reply.subarray(head.length + 2, -2))
    }
  })
  socket.on('close', () => {
    for (const { reject } of waiting) reject(new Error('the connection was closed'))
  })
  return {
    send(...words: (string | Uint8Array)[]): Promise<Buffer | null> {
      const asked = Promise.withResolvers<Buffer | null>()
      waiting.push(asked)
      const parts = words.map((word) => Buffer.from(word as string))
      const each = parts.flatMap((part) => [
        Buffer.from(`$${part.length}\r\n`),
        part,
        Buffer.from('\r\n')
      ])
      socket.write(Buffer.concat([Buffer.from(`*${words.length}\r\n`), ...each]))
      return asked.promise
    },
    close: () => socket.destroy()
  }
}

/**
 * The length of the reply that the bytes begin with, or undefined if it is not complete. Replies
 * are a line, or a line and a text.
 */
function replyLength(bytes: Buffer): number | undefined {
  const end = bytes.indexOf('\r\n') + 2
  if (end < 2) return undefined
  const head = bytes.toString('latin1', 0, end - 2)
  const length = head.startsWith('$') && head !== '$-1' ? end + Number(head.slice(1)) + 2 : end
  return bytes.length < length ? undefined : length
}
