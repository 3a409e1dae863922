// A client for a node's gateway that only gets, in a process of its own. It has one connection for
// each request in flight.
import { type HttpConnection, openHttp } from './http-connection.ts'
import { absent, type Start } from './system.ts'

export const start: Start = async ({ bootstrap: [url = ''] }) => {
  const idle: HttpConnection[] = []
  const take = (): HttpConnection | undefined => {
    const connection = idle.shift()
    return connection?.isOpen === false ? take() : connection
  }
  return {
    addresses: [],
    put: () => Promise.reject(new Error('this client only gets')),
    async get(key) {
      const connection = take() ?? (await openHttp(url))
      const { status, body } = await connection.ask('GET', `/v1/objects/${key}`)
      idle.push(connection)
      if (status === 404) throw absent(key)
      if (status !== 200) throw new Error(body)
      const { value } = JSON.parse(body)
      return typeof value?.$bytes === 'string' ? Buffer.from(value.$bytes, 'base64') : value
    },
    stop: async () => {
      for (const connection of idle) connection[Symbol.dispose]()
    }
  }
}
