// A producer and a worker for a Node.js server, without a library: see ../applications/workers.md.
// Import put and work, or try them: node jobs.mjs put RECIPIENT,... [DELAY] | work
// Without a policy, a failing job is retried at once and forever: see ../applications/retries.md.
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { inspect } from 'node:util'

const [, HOST, PORT] = (process.env.QUEUE ?? '127.0.0.1:11300').match(/^\[?(.+?)\]?:(\d+)$/)
const REPLY_TIMEOUT_MS = 35_000 // outlasts an outage that the proxy survives, and a reserve

/** @typedef {{ status: string, id: string, body: string }} Reply */
/** @typedef {{ id: string, body: string, touch: () => Promise<unknown> }} Job */

/** A handler throws this if a retry cannot help. The job is buried with its error text. */
export class PermanentError extends Error {}

/** A handler throws this if the job cannot run yet. It runs again later, and has no error text. */
export class Postponed extends Error {
    /** @param {number} seconds */
    constructor(seconds) {
        if (seconds >>> 0 !== seconds) throw new RangeError(`invalid delay ${inspect(seconds)}`)
        super(`postponed by ${seconds} s`)
        this.seconds = seconds
    }
}

/** Sends commands without waiting for earlier replies, which arrive in the same order. */
class Connection {
    // Only #timer keeps the process alive, so it can exit once every command has its reply.
    #socket = connect({ host: HOST, port: Number(PORT), noDelay: true }).unref()
    #timer = setTimeout(() => this.#waiting.length && this.close(new Error('no reply')), REPLY_TIMEOUT_MS).unref()
    /** @type {PromiseWithResolvers<Reply>[]} */
    #waiting = []
    #input = Buffer.alloc(0)
    isClosed = false

    constructor() {
        this.#socket.on('data', data => this.#receive(data))
        this.#socket.on('error', error => this.close(error))
        this.#socket.on('end', () => this.close())
    }

    /**
     * @param {string} command
     * @param {...string} expected any other status rejects the promise
     * @returns {Promise<Reply>}
     */
    async send(command, ...expected) {
        if (this.isClosed) throw new Error('the connection to the queue has closed')
        const pending = Promise.withResolvers()
        if (this.#waiting.push(pending) === 1) this.#timer.refresh().ref()
        this.#socket.cork() // the commands of one tick share a write
        this.#socket.write(`${command}\r\n`)
        process.nextTick(() => this.#socket.uncork())
        const reply = await pending.promise
        if (!expected.includes(reply.status)) throw new Error(`${command.split(' ', 1)} got ${reply.status}`)
        return reply
    }

    /** @param {Buffer} data */
    #receive(data) {
        this.#input = Buffer.concat([this.#input, data])
        for (let end; (end = this.#input.indexOf('\r\n')) >= 0;) {
            const [status, ...values] = this.#input.toString('latin1', 0, end).split(' ')
            const last = ['RESERVED', 'OK'].includes(status) ? end + 2 + Number(values.at(-1)) : end
            if (this.#input.length < last + 2) break
            this.#waiting.shift()?.resolve({ status, id: values[0], body: this.#input.toString('utf8', end + 2, last) })
            this.#input = this.#input.subarray(last + 2)
        }
        this.#timer.refresh()
        if (this.#waiting.length === 0) this.#timer.unref()
    }

    /** @param {Error} [cause] */
    close(cause) {
        this.isClosed = true
        this.#socket.destroy()
        clearTimeout(this.#timer)
        const error = new Error(`the connection to the queue has failed: ${cause?.message ?? 'closed'}`, { cause })
        for (const pending of this.#waiting.splice(0)) pending.reject(error)
    }
}

/** @param {string} tube */
function checkName(tube) {
    if (!/^(?!-)[\w+/;.$()-]{1,200}$/.test(tube)) throw new RangeError(`invalid tube name ${inspect(tube)}`)
}

/** @type {(body: string, numbers: number[]) => string} */
function putCommand(body, numbers) {
    // After a malformed line, the server would read the body as commands.
    if (numbers.some(n => n >>> 0 !== n)) throw new RangeError(`invalid priority, delay or TTR: ${inspect(numbers)}`)
    if (typeof body !== 'string') throw new TypeError('the body must be a string')
    return `put ${numbers.join(' ')} ${Buffer.byteLength(body)}\r\n${body}`
}

/** @type {Map<string, { connection: Connection, ready: Promise<Reply> }>} */
const producers = new Map()

/**
 * Returns the job's id once a quorum has stored it. If the connection fails, the promise rejects and the job may or
 * may not exist; the next put reconnects. Waiting puts use memory, so await each thousand before you send more.
 * @param {string} tube
 * @param {string} body
 * @param {{ priority?: number, delay?: number, ttr?: number }} [options] times are in whole seconds
 * @returns {Promise<string>}
 */
export async function put(tube, body, { priority = 100, delay = 0, ttr = 60 } = {}) {
    checkName(tube)
    const command = putCommand(body, [priority, delay, ttr])
    if (producers.get(tube)?.connection.isClosed ?? true) {
        const connection = new Connection()
        const ready = connection.send(`use ${tube}`, 'USING')
        ready.catch(error => connection.close(error))
        producers.set(tube, { connection, ready })
    }
    const { connection, ready } = producers.get(tube)
    await ready // a put behind a refused `use` would go to the tube "default"
    return (await connection.send(command, 'INSERTED')).id
}

/**
 * Runs jobs until the signal aborts, and returns when the running ones have finished. A job fails if the handler throws.
 * A long handler awaits job.touch() after each step. That restarts the TTR, or throws if the worker has lost the job.
 * @param {string} tube
 * @param {(job: Job) => unknown} handler must be safe to repeat
 * @param {{ concurrency?: number, signal?: AbortSignal }} [options]
 * @returns {Promise<void>}
 */
export async function work(tube, handler, { concurrency = 1, signal } = {}) {
    checkName(tube)
    // A waiting reserve blocks its connection, so each parallel job needs its own.
    await Promise.all(Array.from({ length: concurrency }, async () => {
        while (!signal?.aborted) {
            const connection = new Connection()
            try {
                await connection.send(`watch ${tube}`, 'WATCHING')
                if (tube !== 'default') await connection.send('ignore default', 'WATCHING')
                await connection.send('use coolbeans.errors', 'USING')
                while (!signal?.aborted) await runNextJob(connection, handler)
                connection.close()
            } catch (error) {
                connection.close()
                console.error(`a worker of ${tube} reconnects: ${error.message}`)
                await sleep(1000)
            }
        }
    }))
}

/** @type {(connection: Connection, handler: (job: Job) => unknown) => Promise<void>} */
async function runNextJob(connection, handler) {
    // The timeout lets an idle worker notice the signal.
    const { status, id, body } = await connection.send('reserve-with-timeout 1', 'RESERVED', 'TIMED_OUT')
    if (status === 'TIMED_OUT') return
    try {
        await handler({ id, body, touch: () => connection.send(`touch ${id}`, 'TOUCHED') })
    } catch (error) {
        await returnJob(connection, id, error)
        return
    }
    await connection.send(`delete ${id}`, 'DELETED')
}

/** @type {(connection: Connection, id: string, error: any) => Promise<Reply>} */
async function returnJob(connection, id, error) {
    const isPostponed = error instanceof Postponed
    if (!isPostponed) {
        // This comes first, because any command can fail.
        console.error(`job ${id} failed: ${error?.message ?? error}`)
        await connection.send(putCommand(`error ${id} ${inspect(error)}`, [0, 0, 1]), 'INSERTED')
    }
    const [, priority] = (await connection.send(`stats-job ${id}`, 'OK')).body.match(/^pri: (\d+)/m)
    if (error instanceof PermanentError) return connection.send(`bury ${id} ${priority}`, 'BURIED')
    // With a delay of 0, the tube's policy delays the retry.
    return connection.send(`release ${id} ${priority} ${isPostponed ? error.seconds : 0}`, 'RELEASED')
}

if (import.meta.main) {
    const [command, body, delay = 0] = process.argv.slice(2)
    if (command === 'put') {
        put('emails', body, { delay: Number(delay) }).then(id => console.log(`put ${id}`))
    } else {
        const stop = new AbortController()
        process.on('SIGTERM', () => stop.abort())
        work('emails', async job => {
            for (const recipient of job.body.split(',')) {
                if (recipient === 'fail') throw new Error('the mail server refused it')
                console.log(`sending ${recipient}`)
                await job.touch()
            }
        }, { signal: stop.signal })
    }
}
