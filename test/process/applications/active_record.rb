# Rails' ActiveRecord migrates, writes and queries, and goes on after a switchover. A failed check ends it.
require 'active_record'
require 'stringio'

ActiveRecord::Base.establish_connection(adapter: 'mysql2', host: '127.0.0.1', port: ENV['DB_PORT'], username: ENV['DB_USER'],
                                        password: ENV['DB_PASSWORD'], database: ENV['DB_NAME'], encoding: 'utf8mb4')
ActiveRecord::Migration.verbose = false
$stdout.sync = true

def check(actual, expected)
  raise "#{actual.inspect} is not #{expected.inspect}" unless actual == expected
end

def failure
  yield
  raise 'no error'
rescue ActiveRecord::ActiveRecordError => e
  e.class
end

def schema = ActiveRecord::SchemaDumper.dump(ActiveRecord::Base.connection, StringIO.new).string

Dir.mkdir('migrate')
File.write('migrate/1_create_library.rb', <<~RUBY)
  class CreateLibrary < ActiveRecord::Migration[6.1]
    def change
      create_table :authors, comment: 'People' do |t|
        t.string :name, null: false, index: { unique: true }
        t.boolean :active, default: true
        t.json :profile
        t.integer :books_count, :lock_version, default: 0
        t.timestamps
      end
      create_table :books do |t|
        t.references :author, foreign_key: true
        t.string :heading, limit: 40
        t.text :summary, index: { type: :fulltext }
        t.decimal :price, precision: 8, scale: 2, default: 1
        t.date :published_on
      end
    end
  end
RUBY
File.write('migrate/2_change_books.rb', <<~RUBY)
  class ChangeBooks < ActiveRecord::Migration[6.1]
    def change
      rename_column :books, :heading, :title
      change_column_null :books, :title, false, ''
      change_column_default :books, :price, from: 1, to: 2.5
      change_table(:books, bulk: true) { |t| t.binary :cover; t.index %i[author_id title], unique: true, length: { title: 10 } }
    end
  end
RUBY
migrations = ActiveRecord::MigrationContext.new('migrate', ActiveRecord::SchemaMigration)
migrations.migrate

class Author < ActiveRecord::Base
  has_many :books
end

class Book < ActiveRecord::Base
  belongs_to :author, counter_cache: true, touch: true, optional: true
end

emile = Author.create!(name: 'Émile', profile: { 'born' => 1840 })
Author.create!(name: 'zora').books.create!(title: 'Dust', summary: 'Roads and rivers')
emile.books.create!(title: 'Germinal', summary: 'Miners on strike', price: '10.10', published_on: '1885-03-01', cover: "\xff\x00".b)
session = ActiveRecord::Base.connection.raw_connection

puts 'switch over'
$stdin.gets

Author.transaction do
  emile.reload.lock!.update!(active: false)
  check(failure { Author.transaction(requires_new: true) { Author.create!(name: 'EMILE') } }, ActiveRecord::RecordNotUnique)
end
check(failure { Book.create!(title: 'Lost', author_id: 99) }, ActiveRecord::InvalidForeignKey)
check(failure { emile.delete }, ActiveRecord::InvalidForeignKey)
check(failure { Book.create!(title: 'x' * 41) }, ActiveRecord::ValueTooLong)
check(Author.order(:name).pluck(:name, :active, :books_count), [['Émile', false, 1], ['zora', true, 1]])
check(Author.find_by(name: 'emile').profile, { 'born' => 1840 })
Book.upsert_all([{ author_id: emile.id, title: 'GERMINAL', price: 11.2 }, { author_id: emile.id, title: 'Nana', price: 3 }])
Book.insert_all([{ author_id: emile.id, title: 'nana' }])
check(Book.joins(:author).group('authors.name').sum(:price), { 'Émile' => BigDecimal('14.2'), 'zora' => BigDecimal('2.5') })
check(Book.where('MATCH (summary) AGAINST (?)', 'strike').pluck(:published_on, :cover), [[Date.new(1885, 3, 1), "\xff\x00".b]])
check(Author.eager_load(:books).where(books: { price: 3.. }).order(:name).limit(1).map { |author| author.books.size }, [2])
check(Book.joins(:author).where(authors: { active: false }).update_all('price = price * 2'), 2)
check(Book.joins(:author).where(authors: { active: true }).delete_all, 1)
dumped = schema
['type: :fulltext', 'length: { title: 10 }', 'add_foreign_key "books", "authors"', 'default: "2.5"', 'comment: "People"'].each do |part|
  raise "#{part} is not in #{dumped}" unless dumped.include?(part)
end
migrations.migrate(0)
eval(dumped)
check(schema, dumped)
check(ActiveRecord::Base.connection.raw_connection, session)
puts 'done'
