import { join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';
import type { E2eCluster } from './e2e-cluster.ts';

const SITE = 'http://127.0.0.1:8080';
const PASSWORD = 'a password for tests';

/** The administrator of a WordPress, who reaches it at the loopback address of m1. */
export class WordpressSite {
  readonly #cluster: E2eCluster;
  #nonce = '';

  constructor(cluster: E2eCluster) {
    this.#cluster = cluster;
  }

  /** Fills in the installer's form, and logs in. */
  async install(): Promise<void> {
    const user = {
      user_name: 'admin',
      admin_email: 'admin@example.com',
      weblog_title: 'Blog',
      pw_weak: 'on',
    };
    await this.#submit('/wp-admin/install.php?step=2', {
      ...user,
      admin_password: PASSWORD,
      admin_password2: PASSWORD,
    });
    await this.#submit('/wp-login.php', { log: 'admin', pwd: PASSWORD });
    this.#nonce = await this.#request('/wp-admin/admin-ajax.php?action=rest-nonce');
  }

  /** Publishes a post with this title, and uploads a file with the title as its name and content. */
  async publish(title: string): Promise<void> {
    await this.#api('posts', '-d', `title=${title}&status=publish`);
    const headers = ['Content-Type: text/plain', `Content-Disposition: attachment; filename=${title}.txt`];
    await this.#api('media', ...headers.flatMap((header) => ['-H', header]), '--data-binary', title);
  }

  /** Returns the slugs of all posts, and the contents of all uploads as Apache serves them; the oldest first. */
  async contents(): Promise<{ posts: string[]; uploads: string[] }> {
    const all = '&orderby=id&order=asc&per_page=100';
    const posts = await this.#api<{ slug: string }[]>(`posts${all}`);
    const media = await this.#api<{ source_url: string }[]>(`media${all}`);
    const uploads = await Promise.all(media.map((each) => this.#request(new URL(each.source_url).pathname)));
    return { posts: posts.map(({ slug }) => slug), uploads };
  }

  async #api<T>(route: string, ...options: string[]): Promise<T> {
    return JSON.parse(
      await this.#request(`/?rest_route=/wp/v2/${route}`, '-H', `X-WP-Nonce: ${this.#nonce}`, ...options),
    );
  }

  #submit(path: string, form: Record<string, string>): Promise<string> {
    return this.#request(path, '-d', new URLSearchParams(form).toString());
  }

  #request(path: string, ...options: string[]): Promise<string> {
    const cookies = join(this.#cluster.folder, 'cookies');
    const curl = ['curl', '-sS', '--fail', '--noproxy', '*', '--max-time', '60', '-b', cookies];
    const keepsCookies = path === '/wp-login.php' ? ['-c', cookies] : [];
    const inside = `--net=/run/netns/${this.#cluster.namespace('m1')}`;
    return runCommand(['nsenter', inside, ...curl, ...keepsCookies, ...options, `${SITE}${path}`]);
  }
}
