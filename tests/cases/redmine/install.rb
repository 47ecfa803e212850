# The steps of Redmine's installation guide, in one process. The last one is the change of the initial password.
require "/usr/share/redmine/config/environment"

ActiveRecord::Migration.verbose = false
ActiveRecord::Tasks::DatabaseTasks.migrate
ActiveRecord::Base.descendants.each(&:reset_column_information)
Redmine::DefaultData::Loader.load("en") if Redmine::DefaultData::Loader.no_data?
User.find_by!(login: "admin").update!(password: "test-only", must_change_passwd: false)
